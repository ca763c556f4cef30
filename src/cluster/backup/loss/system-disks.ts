import { type CastleContext, labFoldersFor } from "../../context/context.ts";
import { listMachinesOnDisk } from "../../hypervisor/lab.ts";
import type { CastleNode } from "../../../spec/castle.ts";
import { getLab } from "../../../spec/lab.ts";
import { ignoreFailure } from "../../../support/errors/failure.ts";
import type { CastleRun } from "../../infrastructure/castle-run.ts";
import { withClusterAccess } from "../../infrastructure/cluster-access.ts";
import { openGuest } from "../../infrastructure/guest.ts";
import { PowerControl } from "../../infrastructure/power-control.ts";

/** `gone`: the machine is deleted or wiped. Any other may still have its data, whether it responds or not. */
export type SystemDiskState = "gone" | "off" | "present";

/** By node name. @param run undefined: the lab is not running */
export async function readSystemDisks(
  context: CastleContext,
  run: CastleRun | undefined,
): Promise<ReadonlyMap<string, SystemDiskState>> {
  const { castle } = run ?? context;
  if (run === undefined) {
    const kept = await listMachinesOnDisk(labFoldersFor(context, getLab(castle)?.lab ?? castle.name));
    return new Map(castle.nodes.map(({ name, vmid }) => [name, kept.includes(vmid ?? 0) ? "off" : "gone"]));
  }
  const read = async (node: CastleNode) => [node.name, await readSystemDisk(run, node)] as const;
  return new Map(await Promise.all(castle.nodes.map(read)));
}

export async function readSystemDisk(run: CastleRun, node: CastleNode): Promise<SystemDiskState> {
  const power = await new PowerControl(run).state(node).catch(ignoreFailure);
  if (power === "missing") return "gone";
  if (power === "stopped") return "off";
  const ownership = await withClusterAccess(run, async ({ clients }) =>
    (await openGuest(run, clients, node)).readOwnership(),
  ).catch(ignoreFailure);
  return ownership === "new" ? "gone" : "present";
}
