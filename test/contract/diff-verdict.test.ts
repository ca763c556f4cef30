import { expect, it } from "vitest";
import { type Case, expectReport } from "../fixtures/diff-cases.ts";
import { claim, configMap, createHistory, SHOP, workload } from "../fixtures/flux-files.ts";

const web = (spec?: string) => ({
  "shop/web.yaml": workload("shop/web", spec === undefined ? {} : { spec }),
});
const orders = (text: string | undefined) => ({ "shop/orders.yaml": text });

// Without the real kustomize, the build is approximated, and the verdict is "unknown".
it.for<Case>([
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

it("finds no data loss in a harmless branch that lacks a later claim", async () => {
  const { git, edit, run } = createHistory(SHOP, orders(claim("shop/orders")));
  git("switch", "-c", "old", "main~1");
  edit({ "shop/more.yaml": configMap("shop/more") });
  expect(await run("diff")).toEqual({
    exit: 0,
    stdout: expect.stringMatching(/merge .* 1 file changed[^]*no data loss/),
  });
});
