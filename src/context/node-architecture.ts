import type { Castle } from "../spec/castle.ts";
import { getLab } from "../spec/lab.ts";
import { machineArchitecture } from "../support/architecture.ts";

/** The architecture of a cluster's images: Proxmox runs amd64 VMs, and a lab's nodes are containers on this machine. */
export function nodeArchitecture(castle: Pick<Castle, "hypervisor">): "amd64" | "arm64" {
  return getLab(castle) === undefined ? "amd64" : machineArchitecture();
}
