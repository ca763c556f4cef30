import { Secret } from "../../support/secret.ts";
import { sha256 } from "../../support/sha256.ts";

/**
 * The secrets that castle stores outside the machines, so that losing `.castle/` loses nothing. Certificates are named
 * by host, and pull credentials by site.
 */
export type SecretName =
  | (typeof SINGLE_NAMES)[number]
  | `certificate-${string}`
  /** An issuer's DNS provider credential or external account key. */
  | `issuer-${string}`
  /** The credentials for pulling a site's image. */
  | `pull-${string}`
  /** The user's value for ${NAME} and ${secret:NAME} in castle.yaml. */
  | `value-${string}`
  /** The cluster's identity before `rebuild --new-cluster-secrets`, by the start of a hash. */
  | `${typeof FORMER_PREFIX}${string}`
  /** The progress of `castle rotate`, by credential. Backups leave it out. */
  | `${typeof PROGRESS_PREFIX}${string}`;

export const FORMER_PREFIX = "former-talos-secrets-";

export const PROGRESS_PREFIX = "begun-rotation-";
const PREFIXES = ["certificate-", "issuer-", "pull-", "value-", FORMER_PREFIX, PROGRESS_PREFIX];

const SINGLE_NAMES = [
  "talos-secrets",
  "talosconfig",
  "kubeconfig",
  "disk-key",
  "volumes-key",
  "gitops-credentials",
  "gitops-read-token",
  "sops-age-key",
  "sops-own-keys",
  "monitoring-webhook",
  "begun-restore",
  "handed-over",
  "handed-over-tags",
  "machine-records",
  "backup-credentials",
  "backup-settings",
  "backup-lineage",
  "backup-recipients",
  "backup-ssh",
  "generation",
  "external-volumes",
  "saved-claims",
  "literal-placeholders",
  "ca-rotation",
  "former-age-identities",
  "former-sops-keys",
  "former-volumes-keys",
] as const;

/** A store may also contain other secrets, from a newer castle or from the user. */
export function isSecretName(name: string): name is SecretName {
  return PREFIXES.some((start) => name.startsWith(start)) || SINGLE_NAMES.some((single) => single === name);
}

/** The name under which replaced Talos secrets are archived. */
export function formerName(bundle: Secret): SecretName {
  const hash = sha256(bundle.reveal());
  return `${FORMER_PREFIX}${hash.slice(0, 12)}`;
}

/** Stores cannot delete, so this replaces a record that no longer applies, such as that of a finished operation. */
export const FINISHED = "{}";

/** An unreadable one stops commands, so `castle secrets rollback` can also clear it. */
const REQUIRED_RECORDS: ReadonlySet<string> = new Set<SecretName>([
  "backup-settings",
  "backup-ssh",
  "begun-restore",
  "ca-rotation",
  "external-volumes",
  "gitops-credentials",
  "gitops-read-token",
  "handed-over-tags",
  "machine-records",
  "saved-claims",
]);

export function isRecordName(name: string): boolean {
  return REQUIRED_RECORDS.has(name) || name.startsWith(PROGRESS_PREFIX);
}

/** The public age keys that backups and the history are encrypted for, one on each line. */
export const RECIPIENTS = "backup-recipients";
