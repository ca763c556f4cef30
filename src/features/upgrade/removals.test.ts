import { expect, it } from "vitest";
import { parseCastle, PROXMOX_SPEC } from "../../../test/fixtures/proxmox-spec.ts";
import { known } from "../../spec/known.ts";
import { findUnsupportedSettings } from "./removals.ts";

function find(config: string, versions: readonly string[], patches = "") {
  const castle = parseCastle(
    `${PROXMOX_SPEC}kubernetes: { version: v1.34.4 }\ntalos: { version: v1.14.1, patches: [${patches}] }`,
  );
  const steps = versions.map((to) => ({ product: "kubernetes" as const, to }));
  return findUnsupportedSettings(castle, known(castle.nodes[0]), config, steps).map(
    ({ object, message }) => `${object}: ${message}`,
  );
}

const apiServer = (gates: string) =>
  `cluster: { apiServer: { image: "kube-apiserver:v1.34.4", extraArgs: { feature-gates: "${gates}" } } }`;

it("reports a removed gate once, with the first version that lacks it", () => {
  expect(find(apiServer("UserNamespacesPodSecurityStandards=true"), ["v1.35.12", "v1.36.8"])).toEqual([
    "kube-apiserver on home-cp-1: it is started with feature gate UserNamespacesPodSecurityStandards, which Kubernetes v1.35.12 no longer supports",
  ]);
});

it("accepts a gate that the new versions have", () => {
  expect(find(apiServer("UserNamespacesHostNetworkSupport=true"), ["v1.35.12", "v1.37.3"])).toEqual([]);
});

it("reports a gate that a later step locks, and a removed flag", () => {
  const config = `{ apiVersion: v1alpha1, kind: KubeletConfig, config: { featureGates: { ProcMountType: false } } }
---
machine: { kubelet: { extraArgs: { event-storage-age-limit: default=0 } } }`;
  expect(find(config, ["v1.35.12"])).toEqual([]);
  expect(find(config, ["v1.35.12", "v1.36.8", "v1.37.3"])).toEqual([
    expect.stringMatching(/v1\.36\.8 .* ProcMountType is locked to true/),
    expect.stringMatching(/--event-storage-age-limit, which Kubernetes v1\.37\.3/),
  ]);
});

it("reports a kubelet field that would fail at the restart", () => {
  expect(find("machine: { kubelet: { extraConfig: { maxPod: 200 } } }", ["v1.35.12"])).toEqual([
    expect.stringMatching(/^kubelet on home-cp-1: .* maxPod is not a field/),
  ]);
});

it("reports a gate that castle.yaml has but the node does not have yet", () => {
  expect(find("", ["v1.37.3"], apiServer("SidecarContainers=true"))).toEqual([
    expect.stringContaining("SidecarContainers, which Kubernetes v1.37.3"),
  ]);
});
