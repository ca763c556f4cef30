import { expect, it } from "vitest";
import { type Case, expectReport } from "../fixtures/diff-cases.ts";
import { define } from "../fixtures/doctor-cases.ts";
import { claim, configMap, createHistory, SHOP, workload } from "../fixtures/flux-files.ts";

const web = (spec?: string) => ({
  "shop/web.yaml": workload("shop/web", spec === undefined ? {} : { spec }),
});
const orders = (text: string | undefined) => ({ "shop/orders.yaml": text });
const UNRENDERED = {
  "shop/source.yaml": define("source.toolkit.fluxcd.io/v1", "HelmRepository")(
    "shop/charts",
    "interval: 1h, url: https://example.org/charts",
  ),
  "shop/till.yaml": define("helm.toolkit.fluxcd.io/v2", "HelmRelease")(
    "shop/till",
    "interval: 1h, chart: {spec: {chart: till, sourceRef: {kind: HelmRepository, name: charts}}}, values: {config: other}",
  ),
};

// Without the real kustomize, the build is approximated, and the verdict is "unknown".
it.for<Case>([
  ["Flux drops a misspelled field", [web(), web("replicaz: 2")], 0, /replicaz[^]*Found no data loss: /],
  [
    "an unrendered chart's values do not name the changed ConfigMap",
    [UNRENDERED, { "shop/settings.yaml": configMap("shop/options") }],
    0,
    /Found no data loss/,
  ],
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
