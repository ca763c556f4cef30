import { expect, test } from "vitest";
import { healthyExamination } from "../../../../test/fixtures/examination/healthy.ts";
import { versions } from "./versions.ts";
import { judge } from "../../../../test/fixtures/examination/diagnose.ts";

test("with edited versions in castle.yaml, each finding leads to castle upgrade", () => {
  const healthy = healthyExamination();
  const { talos } = healthy.castle;
  const edited = { talos: { ...talos, version: "v1.99.0" }, kubernetes: { version: "v1.99.0" } };
  const found = judge(versions, { ...healthy, castle: { ...healthy.castle, ...edited } });
  if ("unknown" in found) throw new Error(found.unknown);
  const nodes = healthy.castle.nodes.map(({ name }) => name);
  expect(found.map(({ object }) => object)).toEqual([...nodes, ...nodes, "kube-apiserver"]);
  expect(new Set(found.map(({ fix }) => fix?.startsWith("castle upgrade, ")))).toEqual(new Set([true]));
});
