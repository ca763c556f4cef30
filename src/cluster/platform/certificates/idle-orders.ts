import { ClusterIssuers, Orders } from "../../../clients/kubernetes/model/cert-manager.ts";
import { mergePatch, objectPath } from "../../../clients/kubernetes/model/kind.ts";
import { isReady } from "../../../clients/kubernetes/model/meta.ts";
import { type Api, find, listIfServed } from "../../../clients/kubernetes/model/read.ts";

/**
 * If cert-manager processes an order just before its issuer is ready, it waits five seconds before it retries. Any
 * change to the order triggers an immediate retry.
 */
export class IdleOrders {
  readonly #api: Api;
  readonly #signal: AbortSignal;
  readonly #woken = new Set<string>();

  constructor(api: Api, signal: AbortSignal) {
    this.#api = api;
    this.#signal = signal;
  }

  /** Triggers one retry of each order that has not been sent to the CA, as soon as its issuer is ready. */
  async wake(): Promise<void> {
    const signal = this.#signal;
    for (const { metadata, spec, status } of (await listIfServed(this.#api, Orders, { signal })) ?? []) {
      const { kind, name } = spec.issuerRef;
      if (status.state !== "" || this.#woken.has(metadata.uid) || kind !== "ClusterIssuer") continue;
      if (!isReady(await find(this.#api, ClusterIssuers, { name, signal }))) continue;
      this.#woken.add(metadata.uid);
      const path = `${objectPath(Orders, metadata)}?fieldManager=castle`;
      const body = { metadata: { annotations: { "castle.dev/issuer": "ready" } } };
      await this.#api.call(mergePatch(path, body, signal));
    }
  }
}
