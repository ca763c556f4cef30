import { expect, it } from "vitest";
import { parseCastle } from "../../test/fixtures/rack-spec.ts";
import { partSets } from "./part-sets.ts";

const gitops = {
  repository: "https://git.example.org/castle.git",
  branch: "main",
  path: "clusters/fortress",
};

it("asks for no platform without a Git repository that owns it, whatever else is set", () => {
  expect(partSets({ monitoring: { prometheus: true, grafana: true } })).toEqual(["machines"]);
});

it("asks for the monitoring only where it is wanted", () => {
  expect(partSets({ gitops })).toEqual(["machines", "platform"]);
  expect(partSets({ gitops, monitoring: { prometheus: false, grafana: true } })).toEqual([
    "machines",
    "platform",
  ]);
  expect(partSets({ gitops, monitoring: { prometheus: true, grafana: false } })).toEqual([
    "machines",
    "platform",
    "monitoring",
  ]);
});

it("only a castle with metrics-server needs its parts", () => {
  const monitoring = { prometheus: false, grafana: false, metricsServer: true };
  expect(partSets({ gitops, monitoring })).toEqual(["machines", "platform", "castle-metrics"]);
  expect(partSets({ monitoring })).toEqual(["machines"]);
});

it("asks for Cilium only where the spec names it, with or without a platform", () => {
  expect(partSets({ network: { cni: "cilium" } })).toEqual(["machines", "cilium"]);
  expect(partSets({ gitops, network: { cni: "none" } })).toEqual(["machines", "platform"]);
});

it.each([
  ["", ["machines"]],
  ["storage: { size: 10GiB }", ["machines", "storage"]],
  ['backup: { to: "s3://backups/a", schedule: "0 3 * * *" }', ["machines", "storage"]],
])("a castle with %j needs %j", (line, sets) => {
  expect(partSets(parseCastle(`castle: fortress\nhypervisor: lab\n${line}`))).toEqual(sets);
});
