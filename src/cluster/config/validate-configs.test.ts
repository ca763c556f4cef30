import { expect, it } from "vitest";
import { buildProxmoxCastle, type Additions } from "../../../test/fixtures/mistakes.ts";
import { parseCastle } from "../../../test/fixtures/proxmox-spec.ts";
import { assertNoMistakes } from "./validate-configs.ts";

it.each<[Additions, string, number]>([
  [{ workers: "cpuType: Penryn" }, "nodes.workers.cpuType", 7],
  [
    { network: "cni: cilium, cilium: { values: { routingMode: native } }" },
    "network.cilium.values.routingMode",
    3,
  ],
  [
    { patches: "{ machine: { kubelet: { extraConfig: { maxPods: 200, podsPerCore: ten } } } }" },
    "talos.patches[0].machine.kubelet.extraConfig.podsPerCore",
    8,
  ],
])("rejects %j at %s", (additions, path, line) => {
  const text = buildProxmoxCastle(additions);
  const context = { castle: parseCastle(text), text, path: "/a/castle.yaml", folder: "/a", cwd: "/a" };
  expect(() => assertNoMistakes(context)).toThrow(
    expect.objectContaining({
      code: "spec/invalid",
      details: { faults: [expect.objectContaining({ file: "castle.yaml", path, line })] },
    }),
  );
});
