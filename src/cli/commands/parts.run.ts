import type { PartsFlags } from "../../features/parts/select-parts.ts";
import {
  type BuildOptions,
  buildParts,
  exportArchive,
  importArchive,
  listParts,
  type PartsListing,
  pruneParts,
  pullParts,
  verifyParts,
} from "../../features/parts/parts.ts";
import { formatBytes, formatCount } from "../../support/format.ts";
import { confirm } from "../confirm.ts";
import { createResult } from "../create-result.ts";
import type { OutputFlags, YesFlags } from "../flags.ts";
import { createCommand, type ResultOf } from "../output.ts";
import { formatTable } from "../table.ts";

type ListFlags = PartsFlags & OutputFlags;

export const runList = createCommand(async (context, flags: ListFlags) =>
  formatParts(await listParts(context, flags)),
);

export const runVerify = createCommand(async (context, flags: ListFlags) => {
  const result = formatParts(await verifyParts(context, flags));
  return { ...result, exit: result.data.parts.some(isMissingOrBroken) ? 3 : 0 };
});

export const runBuild = createCommand(
  async (context, flags: BuildOptions & OutputFlags, ...named: readonly string[]) =>
    formatParts(await buildParts(context, flags, named)),
);

export const runPull = createCommand(async (context, flags: ListFlags) => {
  const parts = await pullParts(context, flags);
  const text =
    parts.length === 0
      ? "All downloadable parts are already present"
      : `Pulled ${parts.join(", ")}. Next: castle up`;
  return createResult({ kind: "PartsPulled", data: { parts }, text });
});

export const runExport = createCommand(async (context, flags: ListFlags, archive: string) => {
  const data = await exportArchive(context, flags, archive);
  return createResult({
    kind: "PartsExported",
    data,
    text: `Wrote ${archive}, ${formatBytes(data.bytes)}. On the other machine: castle parts import ${archive}`,
  });
});

export const runImport = createCommand(async (context, _flags: OutputFlags, archive: string) => {
  const data = await importArchive(context, archive);
  return createResult({
    kind: "PartsImported",
    data,
    text: `Imported ${formatCount(data.parts.length, "part")}`,
  });
});

export const runPrune = createCommand(
  async (context, { yes, dryRun }: OutputFlags & YesFlags & { readonly dryRun: boolean }) => {
    const { what, ...data } = await pruneParts(context, dryRun, (change) => confirm(context, yes, change));
    if (what !== undefined)
      return createResult({
        kind: "PartsPruned",
        data: { ...data, dryRun: true },
        text: `This would ${what}`,
      });
    const text =
      data.objects === 0
        ? `${data.store} has no parts from other versions`
        : `Removed ${data.objects} objects from ${data.store}, ${formatBytes(data.bytes)}`;
    return createResult({ kind: "PartsPruned", data, text });
  },
);

function isMissingOrBroken({ state, wanted }: { readonly state: string; readonly wanted: boolean }): boolean {
  return state === "broken" || (state === "missing" && wanted);
}

function formatParts({ store, sets, names, statuses }: PartsListing): ResultOf<"Parts"> {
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
  const missing = parts.filter(isMissingOrBroken);
  const counted = missing.length === 1 ? "1 part is" : `${missing.length} parts are`;
  const verdict =
    missing.length === 0
      ? `All parts for ${joinWords(sets)} are in ${store.objects.root}`
      : `${counted} missing or broken in ${store.objects.root}. Next: castle parts pull, or castle parts build`;
  return createResult({
    kind: "Parts",
    data: { store: store.objects.root, sets, parts },
    text: `${formatTable([["PART", "VERSION", "SET", "STATE", "ORIGIN", "PURPOSE"], ...rows])}\n\n${verdict}`,
  });
}

function joinWords(words: readonly string[]): string {
  return words.length < 2 ? words.join() : `${words.slice(0, -1).join(", ")} and ${words.at(-1)}`;
}
