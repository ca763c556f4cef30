import { CastleError } from "../../support/errors/castle-error.ts";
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

export type SecretValues = Readonly<Partial<Record<SecretName, Secret>>>;

export interface KeptSecret {
  readonly name: string;
  /** When it was last written, ISO 8601. */
  readonly kept: string;
  /** Not in the store yet, because that did not answer, or because its file is outdated. */
  readonly pending: boolean;
}

export interface SecretStore {
  /** A display name for the store, such as the file's path. */
  readonly description: string;
  /** @throws CastleError secrets/… */
  get(name: SecretName): Promise<Secret | undefined>;
  /**
   * Stores the values, unless they are unchanged.
   * @throws CastleError secrets/conflict if the store holds another cluster's Talos secrets. After a partial write,
   *   `details.unwritten` has the names that were not stored
   */
  put(values: SecretValues): Promise<void>;
  /** Sorted by name; never a value. */
  list(): Promise<readonly KeptSecret[]>;
  /**
   * Writes pending secrets.
   * @returns their names
   */
  sync(): Promise<readonly string[]>;
  /**
   * Saves an entry's current value in a history that outlasts this checkout.
   * @returns the name under which `castle secrets get` reads it; undefined if there is no such history
   */
  readonly archiveValue?: ((name: SecretName) => Promise<string | undefined>) | undefined;
}

/** The same store with other methods. Its description may change while it is in use. */
export function extendStore(
  store: SecretStore,
  methods: Partial<Pick<SecretStore, "get" | "put" | "archiveValue">>,
): SecretStore {
  return {
    get description() {
      return store.description;
    },
    get: (name) => store.get(name),
    put: (values) => store.put(values),
    list: () => store.list(),
    sync: () => store.sync(),
    archiveValue: store.archiveValue,
    ...methods,
  };
}

/** Everything that a store holds, by its name. */
export async function readAllSecrets(store: SecretStore): Promise<SecretValues> {
  const names = (await store.list()).map(({ name }) => name).filter(isSecretName);
  const values = await Promise.all(names.map(async (name) => [name, await store.get(name)] as const));
  return Object.fromEntries(values);
}

/** The name under which replaced Talos secrets are archived. */
export function formerName(bundle: Secret): SecretName {
  const hash = sha256(bundle.reveal());
  return `${FORMER_PREFIX}${hash.slice(0, 12)}`;
}

/**
 * The Talos secrets are a cluster's identity. Different ones belong to another cluster, whose secrets must not be mixed
 * with this one's. They may be replaced only if the old ones are saved under their former name, before or in the same
 * write.
 * @param holds what the store has under a name, or is given in the same call
 * @throws CastleError secrets/conflict
 */
export function assertSameCastle(
  description: string,
  kept: string | undefined,
  put: Secret | undefined,
  holds: (name: SecretName) => string | undefined,
): void {
  if (kept === undefined || put === undefined || kept === put.reveal()) return;
  if (holds(formerName(new Secret(kept))) === kept) return;
  throw new CastleError("secrets/conflict", {
    message: `${description} holds the Talos secrets of another cluster with the same name; nothing was overwritten`,
    hint: "rename this cluster in castle.yaml; if the other one no longer exists, rename the file or folder that holds its secrets",
  });
}
