import { CastleError } from "../../support/errors/castle-error.ts";
import type { CastleNode } from "../../spec/castle.ts";
import type { Secret } from "../../support/secret.ts";
import { activeConfig } from "../../clients/talos/active-config.ts";
import { listTrusted, readAuthority, UPDATE_HINT } from "../../clients/talos/authorities.ts";
import { queryOwnership } from "../../clients/talos/node-ownership.ts";
import { readCredentials } from "../../clients/talos/talosconfig.ts";
import { NodeClients } from "./node-clients.ts";
import { isNewer, listAuthorities, type Sources } from "./outdated-secrets.ts";

/** Milliseconds for a node that may be off. */
const ANSWER_TIMEOUT_MS = 2_000;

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
