import { z } from "zod";
import type { KubernetesApi } from "../../../kubernetes/api.ts";
import { conditionShape, reportsReady } from "../../../kubernetes/conditions.ts";
import { readIfExists } from "../../../kubernetes/read-resource.ts";

const ordersShape = z.object({
  items: z.array(
    z.object({
      metadata: z.object({ name: z.string(), namespace: z.string(), uid: z.string() }),
      spec: z.object({ issuerRef: z.object({ name: z.string(), kind: z.string().optional() }) }),
      status: z.object({ state: z.string().optional() }).optional(),
    }),
  ),
});
const issuerShape = z.object({
  status: z.object({ conditions: z.array(conditionShape).default([]) }).default({ conditions: [] }),
});
const ORDERS = "/apis/acme.cert-manager.io/v1";

/**
 * If cert-manager processes an order just before its issuer is ready, it waits five seconds before it retries. Any
 * change to the order triggers an immediate retry.
 */
export class IdleOrders {
  readonly #api: Pick<KubernetesApi, "call">;
  readonly #signal: AbortSignal;
  readonly #woken = new Set<string>();

  constructor(api: Pick<KubernetesApi, "call">, signal: AbortSignal) {
    this.#api = api;
    this.#signal = signal;
  }

  /** Triggers one retry of each order that has not been sent to the CA, as soon as its issuer is ready. */
  async wake(): Promise<void> {
    const signal = this.#signal;
    const found = await readIfExists(this.#api, { path: `${ORDERS}/orders`, shape: ordersShape, signal });
    for (const { metadata, spec, status } of found?.items ?? []) {
      const { name, namespace, uid } = metadata;
      if ((status?.state ?? "") !== "" || this.#woken.has(uid)) continue;
      if (spec.issuerRef.kind !== "ClusterIssuer") continue;
      const path = `/apis/cert-manager.io/v1/clusterissuers/${spec.issuerRef.name}`;
      const issuer = await readIfExists(this.#api, { path, shape: issuerShape, signal });
      if (!reportsReady(issuer?.status.conditions ?? [])) continue;
      this.#woken.add(uid);
      await this.#api.call({
        method: "PATCH",
        path: `${ORDERS}/namespaces/${namespace}/orders/${name}?fieldManager=castle`,
        contentType: "application/merge-patch+json",
        body: { metadata: { annotations: { "castle.dev/issuer": "ready" } } },
        signal,
      });
    }
  }
}
