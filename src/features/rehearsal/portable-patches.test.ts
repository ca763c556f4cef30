import { expect, test } from "vitest";
import type { UserPatch } from "../../spec/castle.ts";
import { selectPortable } from "./portable-patches.ts";

test("a Proxmox cluster's twin keeps only the Kubernetes settings from patches of every format", () => {
  const kubelet = { apiVersion: "v1alpha1", kind: "KubeletConfig", config: { maxPods: 200 } };
  const label = { op: "add", path: "/machine/nodeLabels/disk", value: "ssd" } as const;
  const features = { kubePrism: { port: 7446 } };
  const contents: UserPatch["content"][] = [
    kubelet,
    { apiVersion: "v1alpha1", kind: "UserVolumeConfig", name: "data" },
    { apiVersion: "v1alpha1", kind: "KubeSpanConfig", enabled: true },
    { machine: { features, sysctls: { "vm.nr_hugepages": "1024" } } },
    [label, { op: "copy", from: "/machine/install/disk", path: label.path }],
    [{ op: "remove", path: "/machine/install" }],
  ];
  const kept = selectPortable(contents.map((content) => ({ content, origin: { path: [] } })));
  expect(kept.map(({ content }) => content)).toEqual([kubelet, { machine: { features } }, [label]]);
});

test("a twin keeps the host entries that may name the API", () => {
  const patches = [
    { machine: { network: { extraHostEntries: [{ ip: "192.168.1.10", aliases: ["api.lan"] }] } } },
    { kind: "StaticHostConfig", name: "192.168.1.10", hostnames: ["api.lan"] },
  ].map((content) => ({ content, origin: { path: [] } }));
  expect(selectPortable(patches)).toEqual(patches);
});
