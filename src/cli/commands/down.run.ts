import { type CastleContext, labFoldersFor } from "../../cluster/context/context.ts";
import { closeEmptyLab, hasOnlyKeptData, labExists } from "../../cluster/context/lab.ts";
import { loadCastle } from "../../cluster/context/spec-file.ts";
import { hasContent, readKeptDisks } from "../../lab/kept-data.ts";
import {
  affectNodes,
  type Effect,
  listDeletedDisks,
  listDiskDeletions,
  listKeptDisks,
} from "../../cluster/infrastructure/effects.ts";
import { listAdoptedDisks, listDataDisks } from "../../cluster/infrastructure/data-disks.ts";
import { deleteVolumes, down, listOwnMachines } from "../../features/reset/down.ts";
import { findMachineDifferences } from "../../cluster/change/differences.ts";
import { runChange } from "../../cluster/change/run-change.ts";
import type { Castle, CastleNode } from "../../spec/castle.ts";
import { getLab } from "../../spec/lab.ts";
import { listPhysical, listVirtual } from "../../spec/metal.ts";
import type { FileFlags, OutputFlags, YesFlags } from "../flags.ts";
import { createCommand, type ResultOf } from "../output.ts";

type Disk = ResultOf<"CastleGone">["data"]["keptDisks"][number];

interface DownFlags extends FileFlags, OutputFlags, YesFlags {
  readonly deleteVolumes: boolean;
  readonly dryRun: boolean;
}

export const deleteCastle = createCommand(async (context, flags: DownFlags) => {
  const castleContext = await loadCastle(context, flags.file);
  const { castle, env } = castleContext;
  const lab = getLab(castle)?.lab;
  const nothing = { castle: castle.name, machines: [], extraDisks: [], keptDisks: [], deletedDisks: [] };
  if (castle.hypervisor.kind === "none") {
    const text = `Cluster ${castle.name} has no machine that castle can delete\n${describeKept(castle)}`;
    return {
      kind: "CastleGone",
      data: { ...nothing, ...listKept(castle), ...(flags.dryRun && { dryRun: true }) },
      text,
    };
  }
  if (lab !== undefined && !(await labExists(context, lab)))
    return formatResult(castleContext, nothing, " already");
  const isDown = lab !== undefined && (await hasOnlyKeptData(context, lab));
  const readKept = () => readKeptDisks(labFoldersFor(context, lab ?? castle.name), castle.name);
  if (isDown) {
    const keptDisks = await readKept();
    if (!flags.deleteVolumes || keptDisks.length === 0)
      return formatResult(castleContext, { ...nothing, keptDisks }, " already");
  }
  const { plan, review, result } = await runChange(castleContext, flags, {
    verb: "down",
    secrets: "stored",
    plan: async (run) => {
      const [doomed, disks, adopted] = await Promise.all([
        listOwnMachines(run),
        listDataDisks(run),
        listAdoptedDisks(run),
      ]);
      const planned = planDown(castle, doomed, [...disks, ...adopted], flags);
      const nodes = run.castle.nodes.filter((node) => doomed.some(({ vmid }) => vmid === node.vmid));
      const differences = await findMachineDifferences(run, nodes);
      return {
        ...planned,
        notes: differences,
        effects: [...planned.effects, ...listKeptDisks(flags.deleteVolumes ? [] : adopted)],
        doomed,
      };
    },
    planWithoutLab: async () => planDown(castle, isDown ? [] : listVirtual(castle), await readKept(), flags),
    apply: async (run, { disks }) => {
      const machines = isDown ? [] : await down(run, env, { keepsVolumes: !flags.deleteVolumes });
      if (flags.deleteVolumes) {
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
    const disks = { [flags.deleteVolumes ? "deletedDisks" : "keptDisks"]: plan.disks.map(toDiskData) };
    const data = {
      ...nothing,
      ...disks,
      machines: plan.names,
      ...listKept(castle),
      extraDisks,
      dryRun: true,
    } as const;
    return { kind: "CastleGone", data, text: `This would ${plan.question}` };
  }
  if (lab !== undefined) await closeEmptyLab(context, lab);
  const { machines } = result;
  return formatResult(
    castleContext,
    { ...nothing, ...result, extraDisks },
    machines.length === 0 ? ": it had no machines" : `: ${machines.join(", ")} deleted`,
  );
});

function planDown(
  castle: Castle,
  machines: readonly Pick<CastleNode, "name" | "vmid" | "host">[],
  disks: readonly Disk[],
  flags: Pick<DownFlags, "deleteVolumes">,
) {
  const listed = machines.map(({ name, vmid, host }) => `${name}: VM ${vmid} on ${host}`).join(", ");
  const physical = listKept(castle).keptMachines?.join(", ");
  const parts = [
    `delete the machines of cluster ${castle.name} (${listed || "none exist"}) with all data on their ${disks.length > 0 ? "system " : ""}disks`,
    disks.length > 0 && `${flags.deleteVolumes ? "delete" : "keep"} all volumes on ${describeDisks(disks)}`,
    physical && `leave ${physical} running with all data (to wipe physical machines, run castle reset first)`,
  ];
  const effects: readonly Effect[] = [
    ...affectNodes("delete-machine", machines),
    ...(machines.length === 0 ? [] : [{ kind: "delete-etcd" } as const]),
    ...listDiskDeletions(flags.deleteVolumes ? disks : []),
  ];
  return {
    effects,
    question: parts.filter(Boolean).join(", and "),
    disks,
    names: machines.map(({ name }) => name),
  };
}

async function formatResult(
  context: CastleContext,
  data: ResultOf<"CastleGone">["data"],
  outcome: string,
): Promise<ResultOf<"CastleGone">> {
  const { castle, keptDisks, deletedDisks } = data;
  const lab = getLab(context.castle)?.lab;
  const lines = [`Cluster ${castle} is down${outcome}`];
  if (deletedDisks.length > 0) lines.push(`Deleted: ${describeDisks(deletedDisks)}`);
  if (keptDisks.length > 0)
    lines.push(`Kept: ${describeDisks(keptDisks)}. To delete all volumes: castle down --delete-volumes`);
  const kept = listKept(context.castle);
  if (kept.keptMachines) lines.push(describeKept(context.castle));
  if (lab !== undefined && (await hasContent(labFoldersFor(context, lab))))
    lines.push(`Kept: the lab's images and Git repositories. To delete them: castle lab down ${lab}`);
  return {
    kind: "CastleGone",
    data: {
      ...data,
      ...kept,
      keptDisks: keptDisks.map(toDiskData),
      deletedDisks: deletedDisks.map(toDiskData),
    },
    text: lines.join("\n"),
  };
}

function listKept(castle: Castle): { readonly keptMachines?: string[] } {
  const keptMachines = listPhysical(castle).map(({ name }) => name);
  return keptMachines.length === 0 ? {} : { keptMachines };
}

function describeKept(castle: Castle): string {
  return `Kept: the physical machines ${listKept(castle).keptMachines?.join(", ")}, with their configuration and data. To wipe them: castle reset`;
}

function toDiskData({ node, host, volume, size }: Disk): Disk {
  return { node, host, volume, size };
}

function describeDisks(disks: readonly Disk[]): string {
  const names = disks.map(({ node, size }) => `${node} (${size} GiB)`);
  return `the data disk${disks.length === 1 ? "" : "s"} of ${names.join(", ")}`;
}
