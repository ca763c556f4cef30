import { minorOf } from "../../spec/versions.ts";
import type { Product } from "./releases.ts";

/**
 * Known breaking changes of each minor version, shown before the upgrade. Those that castle can detect are preflight
 * checks instead. Sources: the release notes and upgrade guides of Talos, and the Kubernetes changelogs.
 */
const knownBreakages: Readonly<Record<Product, ReadonlyMap<number, readonly string[]>>> = {
  talos: new Map([
    [
      12,
      [
        "the API server offers fewer TLS cipher suites: old clients need cluster.apiServer.extraArgs.tls-cipher-suites",
      ],
    ],
    [13, ["NVIDIA GPUs: uninstall nvidia-device-plugin and delete the RuntimeClass nvidia before this step"]],
    [
      14,
      [
        "etcd and the API server support only TLS 1.3: older clients can no longer connect",
        "FlexVolume drivers are no longer discovered",
      ],
    ],
  ]),
  kubernetes: new Map([
    [35, ["kubelets refuse to start on cgroup v1, unless their configuration has failCgroupV1: false"]],
    [36, ["pods with a gitRepo volume are no longer started: clone in an init container instead"]],
  ]),
};

export function findKnownBreakages(product: Product, to: string): readonly string[] {
  return knownBreakages[product].get(minorOf(to)) ?? [];
}
