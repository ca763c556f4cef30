import { it } from "vitest";
import { type Case, expectReport } from "../fixtures/diff-cases.ts";
import { claim, configMap, workload } from "../fixtures/flux-files.ts";

const web = (spec?: string) => ({
  "shop/web.yaml": workload("shop/web", spec === undefined ? {} : { spec }),
});
const orders = (text: string | undefined) => ({ "shop/orders.yaml": text });

// Without the real kustomize, the build is approximated, and the verdict is "unknown".
it.for<Case>([
  ["an object is added", [{}, { "shop/more.yaml": configMap("shop/more") }], 0, /Found no data loss/],
  ["Flux drops a misspelled field", [web(), web("replicaz: 2")], 0, /replicaz[^]*Found no data loss: /],
  [
    "an invalid file is deleted",
    [orders(claim("shop/orders")), orders("a: ["), orders(undefined)],
    3,
    /PersistentVolumeClaim shop\/orders: deleted/,
  ],
])("the verdict if %s", async (one) => {
  await expectReport(one);
});
