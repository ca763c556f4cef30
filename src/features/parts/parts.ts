import { stat } from "node:fs/promises";
import { resolve } from "node:path";
import { type HostContext, resolvePaths } from "../../cluster/context/context.ts";
import {
  goCacheOptions,
  openParts,
  planRequiredParts,
  readPartsSource,
  type SelectedParts,
} from "../../cluster/tools/parts.ts";
import { type PartsFlags, selectParts } from "./select-parts.ts";
import { offerTools } from "../../cluster/hypervisor/prerequisites.ts";
import { findTerraform } from "../../cluster/tools/programs.ts";
import { exportParts, importParts } from "../../parts/archive.ts";
import { applyPlan } from "../../parts/builder.ts";
import type { PartSet } from "../../parts/part.ts";
import { planParts } from "../../parts/plan.ts";
import { findLeftovers, findObjectsInUse, removeLeftovers } from "../../parts/prune.ts";
import { withStoreLock } from "../../parts/store-lock.ts";
import type { PartStatus } from "../../parts/store.ts";
import { buildTools } from "../../parts/tool-requirements.ts";
import { ignoreFailure } from "../../support/errors/failure.ts";
import { formatBytes } from "../../support/format.ts";
import { runStep } from "../../support/journal/step.ts";

/** The parts that a command selects, and the state of every part in the store. */
export interface PartsListing extends SelectedParts {
  readonly statuses: readonly PartStatus[];
}

export async function listParts(context: HostContext, flags: PartsFlags): Promise<PartsListing> {
  const selected = await selectParts(context, flags);
  return { ...selected, statuses: await selected.store.status() };
}

/** Like `listParts`, but it checks the content of every part. */
export async function verifyParts(context: HostContext, flags: PartsFlags): Promise<PartsListing> {
  const selected = await selectParts(context, flags);
  const { store } = selected;
  const step = { id: "verify", title: "Part checksums verified" };
  const { parts } = await runStep(context.report, step, async () => {
    const parts = await store.status({ full: true });
    return {
      parts,
      detail: `${parts.filter(({ state }) => state === "whole").length} intact`,
      incomplete: parts.some(({ state }) => state === "broken"),
    };
  });
  return { ...selected, statuses: parts };
}

export interface BuildOptions extends PartsFlags {
  readonly installTools: boolean;
  readonly keepCaches: boolean;
}

/** @param named if empty, the parts that the flags select */
export async function buildParts(
  context: HostContext,
  flags: BuildOptions,
  named: readonly string[],
): Promise<PartsListing> {
  const { report, signal, env } = context;
  const { keepCaches } = flags;
  const selected = await selectParts(context, flags);
  const { store } = selected;
  const forceBuild = readPartsSource(context) === "build";
  // `castle diff` and the doctor need Helm without a cluster, and never compile it.
  const plan = await planParts(store, named.length === 0 ? [...selected.names, "helm"] : named, {
    forceBuild,
  });
  await offerTools(context, await buildTools(plan.builds, store.modules), flags.installTools);
  await applyPlan(store, plan, { report, signal, env, keepCaches, ...goCacheOptions(context) });
  return { ...selected, statuses: await store.status() };
}

/** What `npm start` needs. */
const EXAMPLE_LAB_SETS: readonly PartSet[] = ["machines", "platform", "castle-metrics"];

/** Downloads the missing parts, and returns their names. */
export async function pullParts(context: HostContext, flags: PartsFlags): Promise<readonly string[]> {
  const { report, signal, env } = context;
  const { store, names, runsTerraform } = await selectParts(context, flags, EXAMPLE_LAB_SETS);
  const lacksTerraform = runsTerraform && (await findTerraform(context).catch(ignoreFailure)) === undefined;
  const plan = await planRequiredParts(
    context,
    store,
    lacksTerraform ? [...names, "tofu"] : names,
    "download",
  );
  // The sites' base image is assembled from downloaded packages, without a compiler.
  const builds = plan.builds.filter(({ source }) => source.kind === "nginx-base");
  await offerTools(context, await buildTools(builds, store.modules), false);
  await applyPlan(store, { ...plan, builds }, { report, signal, env });
  const [error] = plan.unavailable.values();
  if (error !== undefined) throw error;
  return [...plan.downloads, ...builds].map(({ name }) => name);
}

export interface ExportedArchive {
  readonly file: string;
  readonly bytes: number;
  readonly parts: readonly string[];
}

export async function exportArchive(
  context: HostContext,
  flags: PartsFlags,
  archive: string,
): Promise<ExportedArchive> {
  const { cwd, report, signal } = context;
  const { store, names: needed, runsTerraform } = await selectParts(context, flags);
  const names = runsTerraform && (await store.origin("tofu")) !== undefined ? [...needed, "tofu"] : needed;
  const file = resolve(cwd, archive);
  const step = { id: "export", title: `Parts packed into ${archive}` };
  const { bytes } = await runStep(report, step, async () => {
    await exportParts(store, file, { names, signal });
    const { size } = await stat(file);
    return { bytes: size, detail: formatBytes(size) };
  });
  return { file, bytes, parts: names };
}

export interface ImportedArchive {
  readonly file: string;
  readonly parts: readonly string[];
}

export async function importArchive(context: HostContext, archive: string): Promise<ImportedArchive> {
  const { cwd, report, signal } = context;
  const file = resolve(cwd, archive);
  const step = { id: "import", title: `Parts imported from ${archive}` };
  const { parts } = await runStep(report, step, async () => {
    const parts = await importParts(openParts(context), file, { signal });
    return { parts, detail: `${parts.length} parts` };
  });
  return { file, parts };
}

/**
 * Removes the parts of other versions of castle from the store. Only a dry run that finds some has `what`.
 * @param confirm throws unless the user agrees
 */
export async function pruneParts(
  context: HostContext,
  dryRun: boolean,
  confirm: (what: string) => Promise<void>,
): Promise<{
  readonly store: string;
  readonly objects: number;
  readonly bytes: number;
  readonly what?: string;
}> {
  const store = openParts(context);
  const { root } = store.objects;
  const { labs } = resolvePaths(context);
  const find = async () => findLeftovers(store, await findObjectsInUse(labs));
  const { objects, bytes } = await find();
  if (objects.length === 0) return { store: root, objects: 0, bytes: 0 };
  const what = `remove ${objects.length} objects from other versions of castle (${formatBytes(bytes)}) from ${root}`;
  if (dryRun) return { store: root, objects: objects.length, bytes, what };
  await confirm(what);
  return withStoreLock(root, async () => {
    // Search again: another process may have used some of them before it released the lock.
    const leftovers = await find();
    await removeLeftovers(store, leftovers);
    return { store: root, objects: leftovers.objects.length, bytes: leftovers.bytes };
  });
}
