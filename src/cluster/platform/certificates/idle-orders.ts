import { ClusterIssuers, Orders } from "../../../clients/kubernetes/model/cert-manager.ts";
import { mergePatch, objectPath } from "../../../clients/kubernetes/model/kind.ts";
import { isReady } from "../../../clients/kubernetes/model/meta.ts";
import { type Api, find, listIfServed } from "../../../clients/kubernetes/model/read.ts";
import { ISSUER_READY_ANNOTATION } from "../../../formats/kubernetes-keys.ts";

/**
 * If cert-manager processes an order just before its issuer is ready, it waits five seconds before it retries. Any
 * change to the order triggers an immediate retry. This triggers one for each order that has not been sent to the CA,
 * as soon as its issuer is ready.
 * @param woken the UIDs of the orders that have had theirs; this adds to them
 */
export async function wakeIdleOrders(api: Api, woken: Set<string>, signal: AbortSignal): Promise<void> {
  for (const { metadata, spec, status } of (await listIfServed(api, Orders, { signal })) ?? []) {
    const { kind, name } = spec.issuerRef;
    if (status.state !== "" || woken.has(metadata.uid) || kind !== "ClusterIssuer") continue;
    if (!isReady(await find(api, ClusterIssuers, { name, signal }))) continue;
    woken.add(metadata.uid);
    const path = `${objectPath(Orders, metadata)}?fieldManager=castle`;
    const body = { metadata: { annotations: { [ISSUER_READY_ANNOTATION]: "ready" } } };
    await api.call(mergePatch(path, body, signal));
  }
}
