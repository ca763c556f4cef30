import { type HostContext, labFoldersFor } from "../../cluster/context/context.ts";
import { assertLabReadable } from "../../cluster/hypervisor/lab.ts";
import { readSpecFile } from "../../cluster/config/spec-file.ts";
import type { LabMachine } from "../../lab/daemon/control-protocol.ts";
import { findLab, type RunningLab } from "../../lab/daemon/launch.ts";
import type { LabFolders } from "../../lab/folders.ts";
import type { Castle } from "../../spec/castle.ts";
import type { LabHypervisor } from "../../spec/hypervisor.ts";
import { dropDomain } from "../../spec/identity.ts";
import { CastleError } from "../../support/errors/castle-error.ts";

/** The lab with the given name, else that of the spec. @throws CastleError spec/…, lab/none, lan/name-invalid */
export async function resolveLabFolders(
  context: HostContext,
  file: string,
  lab?: string,
): Promise<LabFolders> {
  if (lab !== undefined) {
    if (!/^[a-z][a-z0-9-]{0,30}$/.test(lab)) {
      throw new CastleError("lan/name-invalid", {
        message: `${lab} is not a valid lab name: use lowercase letters, digits and hyphens, and start with a letter`,
      });
    }
    return labFoldersFor(context, lab);
  }
  const { castle } = await readSpecFile(context, file);
  return labFoldersFor(context, requireLabHypervisor(castle, file).lab);
}

/** @throws CastleError lab/none */
export function requireLabHypervisor({ hypervisor }: Castle, file: string): LabHypervisor {
  if (hypervisor.kind === "lab") return hypervisor;
  throw new CastleError("lab/none", {
    message: `${file} describes a cluster ${hypervisor.kind === "none" ? "of physical machines" : "on Proxmox"}, which has no lab`,
    hint: "castle init -f lab.yaml creates a lab configuration; select it with -f FILE",
  });
}

/** @throws CastleError lab/not-running */
export async function requireRunningLab(context: HostContext, folders: LabFolders): Promise<RunningLab> {
  const running = await findLab(folders);
  if (running !== undefined) return running;
  await assertLabReadable(context, folders);
  throw new CastleError("lab/not-running", {
    message: `Lab ${folders.lab} is not up`,
    hint: `castle lab up ${folders.lab}`,
  });
}

/** By its name or VM ID. @throws CastleError lab/unknown-machine */
export async function findMachine(
  lab: string,
  control: RunningLab["control"],
  node: string,
): Promise<LabMachine> {
  const { machines } = await control.call("status", {});
  const machine =
    machines.find(({ name, vmid }) => name === node || String(vmid) === node) ??
    machines.find(({ name }) => dropDomain(name.toLowerCase()) === dropDomain(node.toLowerCase()));
  if (machine !== undefined) return machine;
  const names = machines.map(({ name }) => name).join(", ");
  throw new CastleError("lab/unknown-machine", {
    message: `Lab ${lab} has no machine ${node}; it has ${names === "" ? "none" : names}`,
    hint: `castle lab status ${lab}`,
  });
}
