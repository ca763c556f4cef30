import { type CastleContext, labFoldersFor } from "../../cluster/context/context.ts";
import { closeEmptyLab, hasOnlyKeptData, labExists } from "../../cluster/hypervisor/lab.ts";
import type { ExtraDisk } from "../../clients/machines/disks.ts";
import { hasContent, readKeptDisks } from "../../lab/kept-data.ts";
import {
  affectNodes,
  type Effect,
  listDeletedDisks,
  listDiskDeletions,
  listKeptDisks,
} from "../../cluster/infrastructure/effects.ts";
import { listAdoptedDisks, listDataDisks } from "../../cluster/infrastructure/data-disks.ts";
import { deleteVolumes, down, listOwnMachines } from "./down.ts";
import { runChange } from "../../cluster/change/run-change.ts";
import type { Castle, CastleNode } from "../../spec/castle.ts";
import { getLab } from "../../spec/lab.ts";
import { listPhysical, listVirtual } from "../../spec/metal.ts";
import type { ChangeFlags } from "../../cluster/change/change.ts";
import type { CastleRun } from "../../cluster/infrastructure/castle-run.ts";
import type { DownDisk } from "./documents.ts";

export interface DownRequest extends ChangeFlags {
  readonly deleteVolumes: boolean;
}

/** What was deleted and kept, or would be after a dry run. */
export type DownOutcome = {
  readonly machines: readonly string[];
  readonly extraDisks: readonly ExtraDisk[];
  readonly keptDisks: readonly DownDisk[];
  readonly deletedDisks: readonly DownDisk[];
} & (
  | { readonly state: "only-physical" }
  | { readonly state: "planned"; readonly question: string }
  | { readonly state: "already-down" | "deleted"; readonly hasLabContent: boolean }
);

const NOTHING = { machines: [], extraDisks: [], keptDisks: [], deletedDisks: [] } as const;

/** `castle down`. */
export async function runDown(context: CastleContext, request: DownRequest): Promise<DownOutcome> {
  const { castle, env } = context;
  if (castle.hypervisor.kind === "none") return { ...NOTHING, state: "only-physical" };
  const lab = getLab(castle)?.lab;
  const hasLabContent = async () => lab !== undefined && hasContent(labFoldersFor(context, lab));
  if (lab !== undefined && !(await labExists(context, lab)))
    return { ...NOTHING, state: "already-down", hasLabContent: await hasLabContent() };
  const isDown = lab !== undefined && (await hasOnlyKeptData(context, lab));
  const readKept = () => readKeptDisks(labFoldersFor(context, lab ?? castle.name), castle.name);
  if (isDown) {
    const keptDisks = await readKept();
    if (!request.deleteVolumes || keptDisks.length === 0)
      return { ...NOTHING, keptDisks, state: "already-down", hasLabContent: await hasLabContent() };
  }
  const { plan, review, result } = await runChange(context, request, {
    verb: "down",
    secrets: "stored",
    plan: (run) => planDown(castle, run, request),
    planWithoutLab: async () =>
      planDeletions(castle, isDown ? [] : listVirtual(castle), await readKept(), request),
    apply: async (run, { disks }) => {
      const machines = isDown ? [] : await down(run, env, { keepsVolumes: !request.deleteVolumes });
      if (request.deleteVolumes) {
        await deleteVolumes(run);
        return { machines, deletedDisks: disks, keptDisks: [] };
      }
      // Adopted disks have other names now.
      return {
        machines,
        deletedDisks: [],
        keptDisks: [...(await listDataDisks(run)), ...(await listAdoptedDisks(run))],
      };
    },
  });
  const extraDisks = listDeletedDisks(review.effects);
  if (result === undefined) {
    const disks = request.deleteVolumes ? { deletedDisks: plan.disks } : { keptDisks: plan.disks };
    return {
      ...NOTHING,
      ...disks,
      machines: plan.names,
      extraDisks,
      state: "planned",
      question: plan.question,
    };
  }
  if (lab !== undefined) await closeEmptyLab(context, lab);
  return { ...result, extraDisks, state: "deleted", hasLabContent: await hasLabContent() };
}

async function planDown(castle: Castle, run: CastleRun, request: DownRequest) {
  const [doomed, disks, adopted] = await Promise.all([
    listOwnMachines(run),
    listDataDisks(run),
    listAdoptedDisks(run),
  ]);
  const planned = planDeletions(castle, doomed, [...disks, ...adopted], request);
  return {
    ...planned,
    effects: [...planned.effects, ...listKeptDisks(request.deleteVolumes ? [] : adopted)],
    doomed,
    returning: request.deleteVolumes
      ? []
      : run.castle.nodes.filter((node) => doomed.some(({ vmid }) => vmid === node.vmid)),
  };
}

function planDeletions(
  castle: Castle,
  machines: readonly Pick<CastleNode, "name" | "vmid" | "host">[],
  disks: readonly DownDisk[],
  request: DownRequest,
) {
  const listed = machines.map(({ name, vmid, host }) => `${name}: VM ${vmid} on ${host}`).join(", ");
  const physical = listPhysical(castle)
    .map(({ name }) => name)
    .join(", ");
  const parts = [
    `delete the machines of cluster ${castle.name} (${listed || "none exist"}) with ${request.deleteVolumes ? "all data on " : ""}their ${disks.length > 0 ? "system " : ""}disks`,
    disks.length > 0 && `${request.deleteVolumes ? "delete" : "keep"} all volumes on ${describeDisks(disks)}`,
    physical && `leave ${physical} running with all data (to wipe physical machines, run castle reset first)`,
  ];
  const effects: readonly Effect[] = [
    ...affectNodes("delete-machine", machines),
    ...(machines.length === 0 ? [] : [{ kind: "delete-etcd" } as const]),
    ...listDiskDeletions(request.deleteVolumes ? disks : []),
  ];
  return {
    effects,
    question: parts.filter(Boolean).join(", and "),
    deletesVolumes: request.deleteVolumes,
    disks,
    names: machines.map(({ name }) => name),
  };
}

export function describeDisks(disks: readonly DownDisk[]): string {
  const names = disks.map(({ node, size }) => `${node} (${size} GiB)`);
  return `the data disk${disks.length === 1 ? "" : "s"} of ${names.join(", ")}`;
}
