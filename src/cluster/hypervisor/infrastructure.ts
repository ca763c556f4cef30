import { findLab } from "../../lab/daemon/launch.ts";
import { homeOf } from "../../formats/home/paths.ts";
import type { Infrastructure } from "../infrastructure/infrastructure.ts";
import { createLabInfrastructure } from "../infrastructure/lab.ts";
import { readProxmoxToken } from "../../clients/machines/providers.ts";
import { type CastleContext, labFoldersFor } from "../context/context.ts";

/** Starts nothing: undefined if the cluster's lab is not up. */
export async function findInfrastructure(context: CastleContext): Promise<Infrastructure | undefined> {
  const { castle } = context;
  const { hypervisor } = castle;
  if (hypervisor.kind !== "lab") {
    // Loaded on demand, because commands for a lab do not need it.
    const { createProxmoxInfrastructure } = await import("../infrastructure/proxmox.ts");
    return createProxmoxInfrastructure(
      castle,
      hypervisor,
      () => readProxmoxToken(context),
      homeOf(context.folder, castle.name),
    );
  }
  const lab = await findLab(labFoldersFor(context, hypervisor.lab));
  const moverImages = async () => (await import("../tools/parts.ts")).provideMoverImages(context);
  return lab && createLabInfrastructure(castle, hypervisor, lab, { moverImages });
}

/** @throws CastleError lifecycle/not-raised, lab/not-running */
export async function requireInfrastructure(context: CastleContext): Promise<Infrastructure> {
  const infrastructure = await findInfrastructure(context);
  if (infrastructure !== undefined) return infrastructure;
  const { labNotRunningError } = await import("./lab.ts");
  throw await labNotRunningError(context);
}
