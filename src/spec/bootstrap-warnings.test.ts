import { expect, it } from "vitest";
import { findBootstrapWarnings } from "./bootstrap-warnings.ts";
import { parseSpec } from "./parse.ts";

const NO_DNS = "cluster: { coreDNS: { disabled: true } }";
const MONITOR =
  "cni: cilium, cilium: { values: { prometheus: { enabled: true, serviceMonitor: { enabled: true } } } }";
const bring = (name: string) =>
  `bootstrap: { manifests: [{ apiVersion: v1, kind: Any, metadata: { name: ${name} } }] }`;

it.each([
  ["", "cluster: { proxy: { disabled: true } }", ["no-service-proxy"]],
  ["cni: cilium", "cluster: { proxy: { disabled: true } }", []],
  ["", NO_DNS, ["no-cluster-dns"]],
  [`cni: cilium, ${bring("coredns")}`, NO_DNS, []],
  ["", "cluster: { coreDNS: { disabled: true }, inlineManifests: [{ name: dns, contents: a }] }", []],
  ["", "machine: { kubelet: { extraArgs: { cloud-provider: external } } }", ["no-cloud-controller"]],
  ["", "cluster: { externalCloudProvider: { enabled: true, manifests: [https://git.lan/a.yaml] } }", []],
  [MONITOR, "", ["no-service-monitor-kind"]],
  [`${MONITOR}, ${bring("servicemonitors.monitoring.coreos.com")}`, "", []],
])("network { %s } with the patch { %s } warns of %j", (network, patch, ids) => {
  const spec = `{ castle: home, hypervisor: lab, gitops: {}, network: { ${network} }, talos: { patches: [{ ${patch} }] } }`;
  const parsed = parseSpec(spec, "castle.yaml");
  expect(
    "problems" in parsed ? parsed.problems : findBootstrapWarnings(parsed.castle).map(({ id }) => id),
  ).toEqual(ids);
});
