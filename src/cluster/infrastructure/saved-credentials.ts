import { X509Certificate } from "node:crypto";
import { readCredentials as readKubeconfig } from "../../clients/kubernetes/credentials.ts";
import { extendStore, type SecretStore } from "../../clients/secrets/store.ts";
import { Secret } from "../../support/secret.ts";
import { readAuthority } from "../../clients/talos/authorities.ts";
import { readCredentials, readTargets } from "../../clients/talos/talosconfig.ts";
import type { CastleRun } from "./castle-run.ts";
import { DAY_MS } from "../../support/units.ts";
import { extendCertificate } from "../../support/sign-certificate.ts";

interface ClientCertificate {
  /** PEM. */
  readonly authority: string;
  readonly certificate: string;
  /** The addresses that it is for. */
  readonly endpoint: string;
}

export type CredentialName = "kubeconfig" | "talosconfig";

const clients: Readonly<Record<CredentialName, (saved: Secret) => ClientCertificate>> = {
  kubeconfig: (saved) => {
    const { server, tls } = readKubeconfig(saved);
    return { authority: String(tls.ca), certificate: String(tls.cert), endpoint: server.href };
  },
  talosconfig: (saved) => ({
    ...readCredentials(saved),
    endpoint: JSON.stringify(readTargets(saved)),
  }),
};

/**
 * The client certificate of a credential, and the addresses that it is for.
 * @throws CastleError kubernetes/kubeconfig, talos/malformed
 */
export function parseClientCertificate(name: CredentialName, saved: Secret): ClientCertificate {
  return clients[name](saved);
}

/**
 * Saves a credential for later logins. Nodes issue a new one each time, so the saved one stays until half of its
 * lifetime is over, or until the cluster's authority or addresses change.
 */
export async function saveCredential(
  { store, now }: Pick<CastleRun, "store" | "now">,
  name: CredentialName,
  fresh: Secret,
): Promise<void> {
  const saved = await store.get(name);
  if (
    saved !== undefined &&
    isStillValid(parseClientCertificate(name, saved), parseClientCertificate(name, fresh), now())
  )
    return;
  await store.put({ [name]: fresh });
}

/** @returns false also for an unreadable certificate */
export function isStillValid(saved: ClientCertificate, fresh: ClientCertificate, now: Date): boolean {
  if (saved.authority !== fresh.authority || saved.endpoint !== fresh.endpoint) return false;
  try {
    const { validFrom, validTo } = new X509Certificate(saved.certificate);
    const [from, to] = [Date.parse(validFrom), Date.parse(validTo)];
    return now.getTime() < from + (to - from) / 2;
  } catch {
    return false;
  }
}

/** The same lifetime as the Talos certificates. */
const LIFE_MS = 365 * DAY_MS;
/** Credentials are renewed this early, so that they last until the end of the run. */
const MARGIN_MS = DAY_MS;

export const AUTHORITIES = { talosconfig: "talos", kubeconfig: "kubernetes" } as const;

/**
 * Wraps the store so that an expired talosconfig or kubeconfig is signed again with the cluster's own secrets when it
 * is read. Nothing is written: the next `castle up` saves new ones.
 */
export function withRenewedCredentials(store: SecretStore, now: () => Date): SecretStore {
  return extendStore(store, {
    get: async (name) => {
      const saved = await store.get(name);
      if (saved === undefined || (name !== "talosconfig" && name !== "kubeconfig")) return saved;
      if (!isExpiring(name, saved, now())) return saved;
      const bundle = await store.get("talos-secrets");
      return (bundle && (await renewCredential(name, saved, { bundle, now: now() }))) ?? saved;
    },
  });
}

function isExpiring(name: CredentialName, saved: Secret, now: Date): boolean {
  try {
    const { validTo } = new X509Certificate(parseClientCertificate(name, saved).certificate);
    return Date.parse(validTo) - MARGIN_MS <= now.getTime();
  } catch {
    // The code that uses the credential reports what is wrong with it.
    return false;
  }
}

/** @returns undefined if the credential was signed with other secrets */
async function renewCredential(
  name: CredentialName,
  saved: Secret,
  { bundle, now }: { readonly bundle: Secret; readonly now: Date },
): Promise<Secret | undefined> {
  try {
    const { certificate } = parseClientCertificate(name, saved);
    const until = new Date(now.getTime() + LIFE_MS);
    const renewed = await extendCertificate(certificate, readAuthority(bundle, AUTHORITIES[name]).key, until);
    if (renewed === undefined) return undefined;
    const [old, fresh] = [certificate, renewed].map((pem) => Buffer.from(pem).toString("base64"));
    return old === undefined || fresh === undefined
      ? undefined
      : new Secret(saved.reveal().replace(old, fresh));
  } catch {
    return undefined;
  }
}
