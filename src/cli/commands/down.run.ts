import { changeCastle } from "../../operations/change/change-castle.ts";
import { type CastleContext, labFoldersFor } from "../../context/context.ts";
import { findInfrastructure } from "../../context/infrastructure.ts";
import { closeEmptyLab, hasOnlyKeptData, labExists } from "../../context/lab.ts";
import { loadCastle } from "../../context/spec-file.ts";
import { hasContent, readKeptDisks } from "../../lab/kept-data.ts";
import { findExtraDisks, listDataDisks } from "../../lifecycle/infrastructure/data-disks.ts";
import { askProviders } from "../../lifecycle/infrastructure/providers.ts";
import { deleteVolumes, down } from "../../lifecycle/reset/down.ts";
import type { Castle } from "../../spec/castle.ts";
import { getLab } from "../../spec/lab.ts";
import { listPhysical } from "../../spec/metal.ts";
import { confirmDeletion, describeDeletion } from "../confirm-deletion.ts";
import type { Context } from "../context.ts";
import type { FileFlags, OutputFlags, YesFlags } from "../flags.ts";
import { addLostVolumes, findLostVolumes, findOwnVolumes } from "../lost-volumes.ts";
import { createCommand, type ResultOf } from "../output.ts";
import { homeOf } from "../../lifecycle/home.ts";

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
  if (isDown) {
    const { dataDisks } = await listDisks(castleContext);
    if (!flags.deleteVolumes || dataDisks.length === 0)
      return formatResult(castleContext, { ...nothing, keptDisks: dataDisks }, " already");
  }
  const { question, ...found } = await confirmDown({ ...context, ...castleContext }, flags, isDown);
  const { extraDisks, dataDisks } = found;
  if (flags.dryRun) {
    const disks = { [flags.deleteVolumes ? "deletedDisks" : "keptDisks"]: dataDisks.map(toDiskData) };
    const machines = found.machines.map(({ name }) => name);
    const data = { ...nothing, ...disks, machines, ...listKept(castle), extraDisks, dryRun: true } as const;
    return { kind: "CastleGone", data, text: `This would ${describeDeletion(question, extraDisks)}` };
  }
  const deleted = await changeCastle(castleContext, { verb: "down" }, async (run) => ({
    machines: isDown ? [] : await down(run, env, { keepsVolumes: !flags.deleteVolumes }),
    deletedDisks: flags.deleteVolumes ? await deleteVolumes(run) : [],
  }));
  if (lab !== undefined) await closeEmptyLab(context, lab);
  const { machines } = deleted;
  return formatResult(
    castleContext,
    { ...nothing, ...deleted, extraDisks, keptDisks: flags.deleteVolumes ? [] : dataDisks },
    machines.length === 0 ? ": it had no machines" : `: ${machines.join(", ")} deleted`,
  );
});

/** Starts no lab. */
async function listDisks(context: CastleContext) {
  const { name } = context.castle;
  const infrastructure = await findInfrastructure(context);
  if (infrastructure === undefined) {
    const lab = getLab(context.castle)?.lab ?? name;
    const folders = labFoldersFor(context, lab);
    return { machines: [], extraDisks: [], dataDisks: await readKeptDisks(folders, name) };
  }
  const sources = { ...context, infrastructure };
  const home = homeOf(context.folder, name);
  const own = await askProviders(sources, ({ manager }, query) => manager?.listOwn(query, home));
  const [extraDisks, dataDisks] = await Promise.all([findExtraDisks(sources, own), listDataDisks(sources)]);
  return { machines: own, extraDisks, dataDisks };
}

async function confirmDown(context: Context & CastleContext, flags: DownFlags, isDown: boolean) {
  const listing = listDisks(context);
  // A missing --yes is reported before a hypervisor that does not respond. Either one ends the command.
  const { machines, extraDisks, dataDisks } = await listing.catch(() => ({
    machines: [],
    extraDisks: [],
    dataDisks: [],
  }));
  const hasVolumes = dataDisks.length > 0;
  const listed = machines.map(({ name, vmid, host }) => `${name}: VM ${vmid} on ${host}`).join(", ");
  const deletion = `delete the machines of cluster ${context.castle.name}${listed && ` (${listed})`} with all data on their ${hasVolumes ? "system " : ""}disks`;
  const what = isDown ? [] : [deletion];
  const yes = flags.yes && !flags.dryRun;
  const [lost, claims = []] = await Promise.all([
    isDown ? [] : findLostVolumes(context),
    isDown || !flags.deleteVolumes ? [] : findOwnVolumes(context),
  ]);
  if (hasVolumes) {
    const names = claims.length === 0 ? "" : ` (${claims.join(", ")})`;
    const volumes = `${flags.deleteVolumes ? "delete" : "keep"} all volumes${names} on ${describeDisks(dataDisks)}`;
    if (flags.deleteVolumes && yes) context.report({ type: "warning", message: `This will ${volumes}` });
    what.push(volumes);
  }
  const physical = listKept(context.castle).keptMachines?.join(", ");
  if (physical !== undefined)
    what.push(`leave ${physical} running with all data (to wipe physical machines, run castle reset first)`);
  const question = addLostVolumes(context, yes, what.join(", and "), lost);
  if (!flags.dryRun) await confirmDeletion(context, yes, question, extraDisks);
  return { ...(await listing), question };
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
