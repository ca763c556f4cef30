import type { Castle } from "./castle.ts";
import type { LabHypervisor } from "./hypervisor.ts";

/** The lab that runs the cluster's machines on this computer; undefined: they are elsewhere. */
export function getLab({ hypervisor }: Pick<Castle, "hypervisor">): LabHypervisor | undefined {
  return hypervisor.kind === "lab" ? hypervisor : undefined;
}

/** Whether a lab provides DNS, Git, a registry and a certificate authority. Otherwise the user does. */
export function hasLabServices(castle: Pick<Castle, "hypervisor">): boolean {
  return getLab(castle) !== undefined;
}
