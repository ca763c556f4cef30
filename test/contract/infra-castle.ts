import { imageVolumes } from "../../src/formats/proxmox/image-name.ts";
import { talosImage } from "../../src/clients/machines/proxmox/image.ts";
import type { Castle, CastleNode } from "../../src/spec/castle.ts";
import { fortress, fortressNode } from "../fixtures/talos/castle.ts";

function node(role: CastleNode["role"], index: number): CastleNode {
  return {
    ...fortressNode(role, index),
    name: role === "controlplane" ? `fortress-cp-${index}` : `fortress-worker-${index}`,
    mac: `BC:24:11:00:0${role === "controlplane" ? 0 : 1}:0${index}`,
    vmid: (role === "controlplane" ? 8100 : 8103) + index,
    host: `pve${((index - 1) % 3) + 1}`,
    cores: role === "controlplane" ? 2 : 4,
    memory: role === "controlplane" ? 4096 : 8192,
    disk: role === "controlplane" ? 20 : 50,
  };
}

/** Five machines on three hosts. */
export function testCastle(change: Partial<Castle> = {}): Castle {
  return {
    ...fortress,
    nodes: [
      ...[1, 2, 3].map((index) => node("controlplane", index)),
      ...[1, 2].map((index) => node("worker", index)),
    ],
    hypervisor: {
      kind: "lab",
      lab: "fortress",
      hosts: ["pve1", "pve2", "pve3"],
      datastore: "local-lvm",
      imageDatastore: "local",
      bridge: "vmbr0",
    },
    ...change,
  };
}

/** The castle with another `talos.extensions`. */
export function withExtensions(castle: Castle, extensions: readonly string[]): Castle {
  return {
    ...castle,
    talos: { ...castle.talos, extensions },
    nodes: castle.nodes.map((one) => ({ ...one, extensions })),
  };
}

/** The volumes of the image that nodes without extensions of their own have. */
export function listCommonVolumes(castle: Castle): readonly [string, string] {
  return imageVolumes(talosImage(castle, { ...castle.talos, host: "pve1" }), "local");
}
