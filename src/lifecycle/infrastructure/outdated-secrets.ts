import { readFile } from "node:fs/promises";
import { CastleError } from "../../errors/castle-error.ts";
import type { SecretStore } from "../../secrets/store.ts";
import type { CastleNode } from "../../spec/castle.ts";
import { Secret } from "../../support/secret.ts";
import { activeConfig } from "../../talos/active-config.ts";
import { isSuccessor, listTrusted, readAuthority, UPDATE_HINT } from "../../talos/authorities.ts";
import { queryOwnership } from "../../talos/node-ownership.ts";
import { readCredentials } from "../../talos/talosconfig.ts";
import { readBundles, readGeneration, readLastRotation } from "./generation.ts";
import { NodeClients } from "./node-clients.ts";
import type { MachineSources } from "./providers.ts";
import { AUTHORITIES, type CredentialName, parseClientCertificate } from "./saved-credentials.ts";

/* The signs of a secret store that has missed a rotation. */

type Store = Pick<SecretStore, "get" | "description">;
type Sources = MachineSources & { readonly store: Store };

/** Milliseconds for a node that may be off. */
const ANSWER_TIMEOUT_MS = 2_000;

/** @throws CastleError talos/secrets-outdated, secrets/outdated, infra/… */
export async function assertGenerationCurrent(run: Sources): Promise<void> {
  const [last, own] = await Promise.all([readLastRotation(run), readGeneration(run.store)]);
  if (last === undefined || last.generation <= own) return;
  throw new CastleError(last.authority > own ? "talos/secrets-outdated" : "secrets/outdated", {
    message: `${run.store.description} is outdated: it has missed castle ${last.command} of ${last.at}`,
    hint: UPDATE_HINT,
  });
}

/**
 * One node that refuses the credentials may be foreign. If all do, it is the store that is wrong.
 * @returns whether a node has accepted them
 * @throws CastleError talos/secrets-outdated
 */
export async function assertNodesAccept(run: Sources): Promise<boolean> {
  const { castle, store } = run;
  const [bundle, talosconfig] = await Promise.all([store.get("talos-secrets"), store.get("talosconfig")]);
  if (bundle === undefined || talosconfig === undefined) return false;
  const { config, refusing } = await queryNodes(run, talosconfig);
  if (config === undefined && refusing.length === 0) return false;
  const [issuing = ""] = listTrusted(config ?? "", "kubernetes");
  const known = [
    readAuthority(bundle, "kubernetes").certificate,
    ...listAuthorities("kubeconfig", await store.get("kubeconfig")),
  ];
  if (config !== undefined && !isNewer(issuing, known)) return true;
  throw new CastleError("talos/secrets-outdated", {
    message:
      config === undefined
        ? `${store.description} is outdated, unless other machines have the addresses of cluster ${castle.name}: its credentials are refused by ${refusing.toSorted().join(", ")}, and accepted by no node`
        : `${store.description} is outdated: the nodes have a newer Kubernetes CA`,
    hint: UPDATE_HINT,
  });
}

/** Ends with the first response of a control plane, so that a node that is off delays nothing. */
async function queryNodes(run: Sources, talosconfig: Secret) {
  const clients = new NodeClients(run, readCredentials(talosconfig));
  const answered = new AbortController();
  const call = { signal: AbortSignal.any([run.signal, answered.signal]), deadline: ANSWER_TIMEOUT_MS };
  const found: { config: string | undefined; refusing: string[] } = { config: undefined, refusing: [] };
  const query = async (node: CastleNode) => {
    try {
      const config = await activeConfig(await clients.trusted(node), call);
      if (!answered.signal.aborted) found.config = config ?? found.config;
      if (config !== undefined && node.role === "controlplane") answered.abort();
    } catch (error) {
      if (!(error instanceof CastleError)) throw error;
      if (error.code !== "talos/refused") return;
      const target = {
        endpoint: await clients.endpoint(node),
        name: node.name,
        credentials: clients.credentials,
      };
      const ownership = await queryOwnership({ ...target, ...call }).catch(() => undefined);
      if (ownership?.kind === "stranger") found.refusing.push(node.name);
    }
  };
  await Promise.all(run.castle.nodes.map(query)).finally(() => clients.close());
  return found;
}

function listAuthorities(kind: CredentialName, credential: Secret | undefined): readonly string[] {
  try {
    const authority = credential && parseClientCertificate(kind, credential).authority;
    return authority?.match(/-----BEGIN.*?-----END CERTIFICATE-----/gs) ?? [];
  } catch {
    // The code that uses the credential reports what is wrong with it.
    return [];
  }
}

export function isNewer(certificate: string, known: readonly string[]): boolean {
  return known.length > 0 && known.every((one) => isSuccessor(certificate.trim(), one.trim()));
}

/**
 * Checks a credential in the cluster's home before it is overwritten: it may be the last one that works.
 * @throws CastleError talos/secrets-outdated
 */
export async function assertFileNotNewer(
  store: SecretStore,
  kind: CredentialName,
  path: string,
): Promise<void> {
  const text = await readFile(path, "utf8").catch(() => undefined);
  if (text === undefined) return;
  const stored = listAuthorities(kind, await store.get(kind));
  const newer = listAuthorities(kind, new Secret(text)).filter((one) => isNewer(one, stored));
  if (newer.length === 0) return;
  const former = (await readBundles(store)).map(
    (bundle) => readAuthority(bundle, AUTHORITIES[kind]).certificate,
  );
  if (!newer.some((one) => isNewer(one, former))) return;
  throw new CastleError("talos/secrets-outdated", {
    message: `${store.description} is outdated: ${path} has a newer CA, and was not overwritten`,
    hint: UPDATE_HINT,
  });
}
