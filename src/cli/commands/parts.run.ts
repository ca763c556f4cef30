import { stat } from "node:fs/promises";
import { resolve } from "node:path";
import { resolvePaths } from "../../cluster/context/context.ts";
import {
  goCacheOptions,
  openParts,
  type PartsFlags,
  planRequiredParts,
  readPartsSource,
  type SelectedParts,
  selectParts,
} from "../../cluster/context/parts.ts";
import { findTerraform } from "../../cluster/context/programs.ts";
import { ignoreFailure } from "../../support/errors/failure.ts";
import { runStep } from "../../support/journal/step.ts";
import { exportParts, importParts } from "../../parts/archive.ts";
import { applyPlan } from "../../parts/builder.ts";
import type { PartSet } from "../../parts/part.ts";
import { findLeftovers, findObjectsInUse, removeLeftovers } from "../../parts/prune.ts";
import { planParts } from "../../parts/plan.ts";
import { buildTools } from "../../parts/tool-requirements.ts";
import { withStoreLock } from "../../parts/store-lock.ts";
import type { PartsStore, PartStatus } from "../../parts/store.ts";
import { formatBytes } from "../../support/format.ts";
import { confirm } from "../confirm.ts";
import type { OutputFlags, YesFlags } from "../flags.ts";
import { createCommand, type ResultOf } from "../output.ts";
import { offerTools } from "../../cluster/context/prerequisites.ts";
import { formatTable } from "../table.ts";

type ListFlags = PartsFlags & OutputFlags;

export const listParts = createCommand(async (context, flags: ListFlags) => {
  const selected = await selectParts(context, flags);
  return formatParts(selected, await selected.store.status());
});

export const verifyParts = createCommand(async (context, flags: ListFlags) => {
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
  const wanted = new Set(selected.names);
  const faulty = parts.some(
    ({ state, part }) => state === "broken" || (state === "missing" && wanted.has(part.name)),
  );
  return { ...formatParts(selected, parts), exit: faulty ? 3 : 0 };
});

interface BuildFlags extends PartsFlags, OutputFlags {
  readonly installTools: boolean;
  readonly keepCaches: boolean;
}

export const buildParts = createCommand(async (context, flags: BuildFlags, ...named: readonly string[]) => {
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
  return formatParts(selected, await store.status());
});

/** What `npm start` needs. */
const EXAMPLE_LAB_SETS: readonly PartSet[] = ["machines", "platform", "castle-metrics"];

export const pullOfficial = createCommand(async (context, flags: ListFlags) => {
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
  const parts = [...plan.downloads, ...builds].map(({ name }) => name);
  const text =
    parts.length === 0
      ? "All downloadable parts are already present"
      : `Pulled ${parts.join(", ")}. Next: castle up`;
  return { kind: "PartsPulled", data: { parts }, text };
});

export const exportToFile = createCommand(async (context, flags: ListFlags, archive: string) => {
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
  return {
    kind: "PartsExported",
    data: { file, bytes, parts: names },
    text: `Wrote ${archive}, ${formatBytes(bytes)}. On the other machine: castle parts import ${archive}`,
  };
});

export const importFromFile = createCommand(async (context, _flags: OutputFlags, archive: string) => {
  const { cwd, report, signal } = context;
  const file = resolve(cwd, archive);
  const step = { id: "import", title: `Parts imported from ${archive}` };
  const { parts } = await runStep(report, step, async () => {
    const parts = await importParts(openParts(context), file, { signal });
    return { parts, detail: `${parts.length} parts` };
  });
  return { kind: "PartsImported", data: { file, parts }, text: `${parts.length} parts are in the store` };
});

/** Removes the parts of other versions of castle from the store. */
export const pruneParts = createCommand(
  async (context, { yes, dryRun }: OutputFlags & YesFlags & { readonly dryRun: boolean }) => {
    const store = openParts(context);
    const { labs } = resolvePaths(context);
    const find = async () => findLeftovers(store, await findObjectsInUse(labs));
    const { objects, bytes } = await find();
    if (objects.length === 0) return formatPruned(store, { objects: 0, bytes: 0 });
    const count = `${objects.length} objects from other versions of castle (${formatBytes(bytes)})`;
    const what = `remove ${count} from ${store.objects.root}`;
    if (dryRun) {
      const { kind, data } = formatPruned(store, { objects: objects.length, bytes });
      return { kind, data: { ...data, dryRun }, text: `This would ${what}` };
    }
    await confirm(context, yes, what);
    return withStoreLock(store.objects.root, async () => {
      // Search again: another process may have used some of them before it released the lock.
      const leftovers = await find();
      await removeLeftovers(store, leftovers);
      return formatPruned(store, { objects: leftovers.objects.length, bytes: leftovers.bytes });
    });
  },
);

function formatPruned(
  { objects: { root } }: PartsStore,
  removed: { readonly objects: number; readonly bytes: number },
): ResultOf<"PartsPruned"> {
  const text =
    removed.objects === 0
      ? `${root} has no parts from other versions`
      : `Removed ${removed.objects} objects from ${root}, ${formatBytes(removed.bytes)}`;
  return { kind: "PartsPruned", data: { store: root, ...removed }, text };
}

function formatParts(
  { store, sets, names }: SelectedParts,
  statuses: readonly PartStatus[],
): ResultOf<"Parts"> {
  const needed = new Set(names);
  const parts = statuses.map(({ part: { name, version, set, purpose }, state, origin }) => ({
    name,
    version,
    set,
    purpose,
    state,
    ...(origin === undefined ? {} : { origin }),
    wanted: needed.has(name),
  }));
  // Ingredients are only needed while other parts are built, and the platform's parts only for a cluster with a platform.
  const rows = parts.map(({ name, version, set, state, origin, wanted, purpose }) => [
    name,
    version,
    set,
    state === "missing" && !wanted ? "not needed" : state.replace("whole", "intact"),
    origin ?? "-",
    purpose,
  ]);
  const missing = parts.filter(({ state, wanted }) => state === "broken" || (state === "missing" && wanted));
  const counted = missing.length === 1 ? "1 part is" : `${missing.length} parts are`;
  const verdict =
    missing.length === 0
      ? `All parts for ${joinWords(sets)} are in ${store.objects.root}`
      : `${counted} missing or broken in ${store.objects.root}. Next: castle parts pull, or castle parts build`;
  return {
    kind: "Parts",
    data: { store: store.objects.root, sets, parts },
    text: `${formatTable([["PART", "VERSION", "SET", "STATE", "ORIGIN", "PURPOSE"], ...rows])}\n\n${verdict}`,
  };
}

function joinWords(words: readonly string[]): string {
  return words.length < 2 ? words.join() : `${words.slice(0, -1).join(", ")} and ${words.at(-1)}`;
}
