import type { Castle } from "../../spec/castle.ts";
import type { LabHypervisor } from "../../spec/hypervisor.ts";
import { getLab } from "../../spec/lab.ts";

/** A lab's name is used in kernel names that have a length limit. */
const MAX_NAME_LENGTH = 24;

interface Throwaway {
  /** The suffix of the lab's name. */
  readonly purpose: string;
  readonly hosts: readonly string[];
}

/** The hypervisor for a temporary cluster that exists for one command, in a separate lab on this machine. */
export function throwawayHypervisor(
  { name, hypervisor }: Pick<Castle, "name" | "hypervisor">,
  { purpose, hosts }: Throwaway,
): LabHypervisor {
  const original = getLab({ hypervisor });
  return {
    kind: "lab",
    lab: `${name.slice(0, MAX_NAME_LENGTH).replace(/-+$/, "")}-${purpose}`,
    // Its workloads hold the real cluster's credentials for backups and DNS.
    internet: original?.internet === false ? false : "images",
    ...(original === undefined ? {} : { twinOf: original.lab }),
    hosts,
    datastore: "local-lvm",
    imageDatastore: "local",
    bridge: "vmbr0",
  };
}
