import { expect, it } from "vitest";
import { parse } from "yaml";
import { fortress } from "../../../test/fixtures/talos/castle.ts";
import { formatPath } from "../../spec/problem.ts";
import { findShapeProblems } from "./patch-shapes.ts";

function check(patch: string, version = "v1.14.1") {
  const talos = { ...fortress.talos, version, patches: [{ content: parse(patch), origin: { path: [] } }] };
  return findShapeProblems({ ...fortress, talos }).map(({ keys, reason, hint }) =>
    [formatPath(keys), reason, hint ?? []].flat().join(": "),
  );
}

it.each([
  ["machine: { nameservers: [1.1.1.1] }", "did you mean machine.network.nameservers?"],
  ["cluster: { apiserver: {} }", "cluster.apiserver: unknown key apiserver: did you mean apiServer?"],
  ["{ apiVersion: v1alpha1, kind: KubeletConfig, extraMounts: [] }", "only as machine.kubelet.extraMounts"],
  ["sysctls: { a: b }", "did you mean machine.sysctls?"],
  ["machine: { constructor: {} }", "unknown key constructor: check the spelling"],
  ["machine: { files: [{ path: /var/a }, { contnet: x }] }", "machine.files[1].contnet: unknown key"],
  ["machine: { certSANs: api.lan }", "machine.certSANs: expected a list"],
  ["machine: { sysctls: [a=1] }", "machine.sysctls: expected a mapping"],
  ["machine: { sysctls: { vm: { swappiness: 1 } } }", "machine.sysctls.vm: expected a string"],
  ['cluster: { proxy: { disabled: "true" } }', "expected true or false"],
  ['machine: { features: { kubePrism: { port: "7445" } } }', "expected a number"],
  ["{ apiVersion: v1alpha1, kind: TimeSynConfig }", "did you mean TimeSyncConfig?"],
  ["{ kind: TimeSyncConfig }", "set apiVersion: v1alpha1"],
  ["{ apiVersion: v1alpha1, kind: UserVolumeConfig, maxSize: 1GB }", "did you mean provisioning.maxSize?"],
  ["[{ op: add, path: /machine/kublet/extraArgs, value: {} }]", "[0].path: unknown key kublet"],
  ["[{ op: add, path: /machine/files/-, value: { mode: 1 } }]", "[0].value.mode: unknown key"],
])("reports %s once for all nodes", (patch, problem) => {
  expect(check(patch)).toEqual([expect.stringContaining(problem)]);
});

it.each([
  "{ persist: true, machine: { install: { bootloader: true, wipe: no }, time: { bootTimeout: 2m } } }",
  "machine: { kubelet: { extraConfig: { any: [{ thing: 1 }] }, extraArgs: { v: 2, a: [b, c] } }, sysctls: null }",
  "machine: { certSANs: { $patch: delete }, sysctls: { vm.swappiness: 1 } }",
  "{ apiVersion: v1alpha1, kind: HostnameConfig, $patch: delete }",
  "[{ op: add, path: /machine/nodeLabels/a.io~1b, value: c }, { op: remove, path: /machine/certSANs/0 }]",
])("accepts %s", (patch) => {
  expect(check(patch)).toEqual([]);
});

it("reports a kind that the cluster's Talos release does not have yet", () => {
  expect(check("{ apiVersion: v1alpha1, kind: KubeletConfig }", "v1.13.9")).toEqual([
    expect.stringContaining("needs Talos 1.14"),
  ]);
});
