import type { CastleNode } from "../../spec/castle.ts";
import { getLab } from "../../spec/lab.ts";
import { listVirtual } from "../../spec/metal.ts";
import type { CastleRun } from "../infrastructure/castle-run.ts";
import { selectAffected } from "../infrastructure/effects.ts";
import { askProviders } from "../infrastructure/providers.ts";
import type { ChangePlan } from "../plan/change-plan.ts";

/** The nodes whose machines are deleted in order to be created again. A lab accepts every machine. */
function listRecreated(
  { castle }: CastleRun,
  { effects, after = castle, returning }: ChangePlan,
): readonly CastleNode[] {
  if (getLab(castle) !== undefined) return [];
  const deleted = selectAffected(listVirtual(after), effects, "delete-machine");
  return returning ?? selectAffected(deleted, effects, "create-machine");
}

/**
 * Proves that the hypervisor accepts the new machines, before the old ones are touched.
 * @throws CastleError infra/preflight
 */
export async function trySuccessors(run: CastleRun, plan: ChangePlan): Promise<void> {
  const nodes = listRecreated(run, plan);
  if (nodes.length === 0) return;
  await askProviders({ ...run, castle: plan.after ?? run.castle }, ({ manager }, own) =>
    manager?.tryCreation(own, nodes),
  );
}

/** The note of a dry run on what it cannot check. */
export function describeTrial(run: CastleRun, plan: ChangePlan): readonly string[] {
  const names = listRecreated(run, plan).map(({ name }) => name);
  if (names.length === 0) return [];
  return [
    `Only the real run can prove that Proxmox accepts a new machine for ${names.join(", ")}. It first creates and deletes a stopped VM without disks.`,
  ];
}
