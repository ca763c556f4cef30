import { expect, test } from "vitest";
import { parseCastle } from "../../../../test/fixtures/proxmox-spec.ts";
import { assertBackupCni, findCniChange } from "./guard.ts";

const CNIS = ["flannel", "cilium", "none"];
const withCni = (cni: string) => parseCastle(`castle: home\nhypervisor: lab\nnetwork: { cni: ${cni} }`);
const NONE = "cluster: { network: { cni: { name: none } } }";

test.each([
  ["cluster: { network: { dnsDomain: cluster.local } }", ["flannel"]],
  ["kind: KubeNetworkConfig\n---\nkind: KubeFlannelCNIConfig", ["flannel"]],
  [NONE, ["none"]],
  [NONE.replace("none", "custom"), ["none"]],
  ["cluster: {}\n---\nkind: KubeNetworkConfig", ["none"]],
  [`${NONE}\nmachine: { nodeAnnotations: { castle.dev/cni: cilium } }`, ["cilium"]],
  ["", CNIS],
])("a control plane with the configuration %j accepts the CNIs %j", (config, accepted) => {
  expect(CNIS.filter((cni) => findCniChange(withCni(cni), [config]) === undefined)).toEqual(accepted);
});

test.each<[string, Record<string, string>]>([
  ["flannel", { "daemonsets/kube-system/kube-flannel": "", "pods/kube-system/kube-flannel-abcde": "" }],
  ["cilium", { "daemonsets/kube-system/cilium": "", "minions/cp": "castle.dev/cni" }],
  ["none", { "daemonsets/kube-system/cilium": "", "minions/cp": "" }],
])("a backup of a cluster with %s is rejected for any other CNI", (saved, objects) => {
  const keys = new Map(
    Object.entries(objects).map(([key, text]) => [
      `/registry/${key}`,
      { value: Buffer.from(text), created: 1n, modified: 1n },
    ]),
  );
  assertBackupCni(withCni(saved), "backup", keys);
  for (const cni of CNIS.filter((other) => other !== saved))
    expect(() => assertBackupCni(withCni(cni), "backup", keys)).toThrow(`network.cni: ${saved}`);
});
