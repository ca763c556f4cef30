import { expect, it } from "vitest";
import { parseCastle } from "../../test/fixtures/proxmox-spec.ts";
import { partSets } from "./part-sets.ts";

const gitops = {
  repository: "https://git.example.org/castle.git",
  branch: "main",
  path: "clusters/fortress",
};

it("the platform's parts are not needed without gitops, even with monitoring", () => {
  expect(partSets({ monitoring: { prometheus: true, grafana: true } })).toEqual(["machines"]);
});

it("the monitoring parts are needed only if Prometheus is enabled", () => {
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

it("the metrics-server parts are needed only if it is enabled with gitops", () => {
  const monitoring = { prometheus: false, grafana: false, metricsServer: true };
  expect(partSets({ gitops, monitoring })).toEqual(["machines", "platform", "castle-metrics"]);
  expect(partSets({ monitoring })).toEqual(["machines"]);
});

it("Cilium's parts are needed only if the spec selects it, with or without a platform", () => {
  expect(partSets({ network: { cni: "cilium" } })).toEqual(["machines", "cilium"]);
  expect(partSets({ gitops, network: { cni: "none" } })).toEqual(["machines", "platform"]);
});

it.each([
  ["", ["machines"]],
  ["storage: { size: 10GiB }", ["machines", "storage"]],
  ['backup: { to: "s3://backups/a", schedule: "0 3 * * *" }', ["machines", "storage"]],
])("a cluster with %j needs the part sets %j", (line, sets) => {
  expect(partSets(parseCastle(`castle: fortress\nhypervisor: lab\n${line}`))).toEqual(sets);
});
