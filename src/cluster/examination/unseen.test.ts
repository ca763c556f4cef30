import { expect, test } from "vitest";
import { readYaml } from "../../manifests/read/objects/manifest.ts";
import { findUnseenObjects } from "./unseen.ts";

test.each([
  ["Flux", "kind: HelmRelease\nspec: { targetNamespace: web }"],
  ["k3s", "kind: HelmChart\nspec: { targetNamespace: web }"],
  ["Argo CD", "kind: Application\nspec: { source: { chart: grafana }, destination: { namespace: web } }"],
  [
    "Argo CD with several sources",
    "kind: Application\nspec: { sources: [{ chart: grafana }, { ref: values }], destination: { namespace: web } }",
  ],
])("a chart of %s may create objects only in its target namespace", (_, text) => {
  const chart = readYaml(
    `apiVersion: v1\nmetadata: { name: grafana, namespace: tools }\n${text}\n`,
    "a.yaml",
  );
  expect(findUnseenObjects(chart, "web")).toEqual([
    { namespace: "web", source: "Helm chart grafana", origin: "a.yaml:1" },
  ]);
  expect(findUnseenObjects(chart, "tools")).toEqual([]);
  expect(findUnseenObjects({ ...chart, at: new Date(0) }, "web")).toEqual([]);
});

test("a remote base may create objects in any namespace", () => {
  const unseen = [{ source: "github.com/example/base", origin: "kustomization.yaml:2" }];
  expect(findUnseenObjects({ manifests: [], unseen }, "web")).toEqual(unseen);
});
