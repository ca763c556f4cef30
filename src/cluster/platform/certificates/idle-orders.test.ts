import { expect, it, onTestFinished } from "vitest";
import { StubApi } from "../../../../test/fixtures/stub-api.ts";
import { wakeIdleOrders } from "./idle-orders.ts";

/** An Order as cert-manager creates it; one without a state has not been sent to the CA. */
const order = (name: string, state?: string) => ({
  metadata: { name, namespace: "site-blog", uid: name },
  spec: { issuerRef: { name: "letsencrypt", kind: "ClusterIssuer" } },
  ...(state === undefined ? {} : { status: { state } }),
});

it("an order that was never sent to the CA is retried once when its issuer is ready", async () => {
  let status = "False";
  const changed: string[] = [];
  const stub = await StubApi.open((method, path) => {
    if (method === "PATCH") changed.push(path);
    if (path.endsWith("/v1/orders")) return { body: { items: [order("new"), order("known", "pending")] } };
    return { body: { status: { conditions: [{ type: "Ready", status }] } } };
  });
  onTestFinished(() => stub.close());
  const woken = new Set<string>();
  const wake = () => wakeIdleOrders(stub.api, woken, new AbortController().signal);
  await wake();
  expect(changed).toEqual([]);
  status = "True";
  await wake();
  await wake();
  expect(changed).toEqual([expect.stringContaining("/namespaces/site-blog/orders/new?")]);
});
