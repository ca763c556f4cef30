import { z } from "zod";
import { memoize } from "../support/memoize.ts";
import type { Castle, JsonOperation, MachinePatch, UserPatch } from "./castle.ts";
import { getList, isMapping } from "./config-tree.ts";
import type { Draft, ProblemText } from "./draft.ts";
import { formatPath, type Path } from "./problem.ts";
import { readNeeded, readReference, readReferencedDocuments } from "./references.ts";
import { fillValues, isInScript, parsePlaceholder } from "./values.ts";
import { readYamlDocuments } from "./yaml-documents.ts";
import type { Place } from "./document.ts";

const EXPECTED = "a mapping in the shape of a Talos machine config, or a list of JSON patch operations";

export const patches = z.array(
  z.union([z.record(z.string(), z.unknown()), z.array(z.unknown()), z.string()], {
    error: `"@FILE", ${EXPECTED}`,
  }),
  { error: "a list of patches" },
);

export function isJsonPatch(content: UserPatch["content"]): content is readonly JsonOperation[] {
  return Array.isArray(content);
}

/** Reads every list of patches, so that their problems are reported with all others. */
export function checkPatchLists(draft: Draft): void {
  const below = (...path: string[]) => draft.keys(path).map((key) => [...path, key]);
  const owners = [
    ["talos"],
    ["nodes", "controlPlanes"],
    ["nodes", "workers"],
    ...below("nodes", "pools"),
    ...below("nodes", "overrides"),
    ["adopted"],
    ...below("adopted", "nodes"),
  ];
  for (const list of [...owners.map((owner) => [...owner, "patches"]), ...below("nodes", "patches")]) {
    resolvePatches(draft, list);
  }
}

const resolved = new WeakMap<Draft, Map<string, readonly UserPatch[]>>();

/** The patches of the list at this path, one for each document. Each list is read once. */
export function resolvePatches(draft: Draft, list: Path): readonly UserPatch[] {
  const lists = memoize(resolved, draft, () => new Map());
  return memoize(lists, JSON.stringify(list), () =>
    Array.from({ length: draft.count(list) }, (_, index) => readEntry(draft, [...list, index]))
      .flat()
      .flatMap(({ isValue, ...document }) => {
        const patch = toPatch(draft, document);
        if (patch === undefined) return [];
        return isValue ? patch : fillPatch(draft, patch, document.encrypted !== true);
      }),
  );
}

type Unchecked = Omit<UserPatch, "content"> & { readonly content: unknown; readonly isValue?: true };

function readEntry(draft: Draft, path: Path): readonly Unchecked[] {
  const entry = draft.value(path);
  if (typeof entry !== "string") return entry === undefined ? [] : [{ content: entry, origin: { path } }];
  if (entry.startsWith("@")) {
    const file = readReferencedDocuments(draft, path, "talos");
    if (file === undefined) return [];
    return file.documents.map(({ value, place }) => ({
      content: value,
      origin: { path, file: file.name, line: place([]).line },
      ...(file.encrypted ? { encrypted: true } : {}),
    }));
  }
  if (parsePlaceholder(entry) !== undefined) {
    const text = readNeeded(draft, path, entry)?.text;
    if (text === undefined) draft.markPatchUnknown();
    return readText(draft, path, text ?? "").map((one) => ({ ...one, encrypted: true, isValue: true }));
  }
  if (/^[^\n:{[#]*[./][^\n:]*$/.test(entry)) {
    const hint = `to read a file, write "@${entry}"`;
    draft.problem(path, { message: `${formatPath(path)} is a path without @`, hint });
    return [];
  }
  return readText(draft, path, entry);
}

function readText(draft: Draft, path: Path, text: string): readonly Unchecked[] {
  const read = readYamlDocuments(text, "talos");
  if ("documents" in read) return read.documents.map(({ value }) => ({ content: value, origin: { path } }));
  reportPatch(
    draft,
    { path },
    { ...read, message: `line ${read.line} of ${formatPath(path)}: ${read.message}` },
  );
  return [];
}

const pointer = z.string().startsWith("/");
const operations = z.array(
  z.discriminatedUnion("op", [
    z.object({ op: z.enum(["add", "replace", "test"]), path: pointer, value: z.json() }),
    z.object({ op: z.enum(["move", "copy"]), path: pointer, from: pointer }),
    z.object({ op: z.literal("remove"), path: pointer }),
  ]),
);

function toPatch(draft: Draft, patch: Unchecked): UserPatch | undefined {
  const { content, origin } = patch;
  const name = formatPath(origin.path);
  if (isMapping(content) && Object.keys(content).length === 0) return undefined;
  if (isMapping(content) && !("op" in content)) return includeManifests(draft, { ...patch, content });
  if (typeof content !== "object") {
    reportPatch(draft, origin, { message: `${name} is a single value, expected ${EXPECTED}` });
    return undefined;
  }
  const parsed = operations.safeParse([content].flat());
  if (parsed.success) return parsed.data.length === 0 ? undefined : { ...patch, content: parsed.data };
  const [index, key = "op"] = parsed.error.issues[0]?.path ?? [];
  reportPatch(draft, origin, {
    message: `${name} is a JSON patch, but its operation ${Number(index) + 1} has no valid ${String(key)}`,
    hint: "an operation looks like { op: add, path: /machine/nodeLabels/site, value: attic }; separate other patches with ---",
  });
  return undefined;
}

/** @param takesVariables false for a file that SOPS encrypted, where ${NAME} may be part of a password */
function fillPatch(draft: Draft, patch: UserPatch, takesVariables: boolean): UserPatch {
  const target = ([index]: Path) =>
    isJsonPatch(patch.content) ? (patch.content[Number(index)]?.path.split("/") ?? []) : [];
  const { content, hasValues, templates } = fillValues(
    draft,
    patch.origin.path,
    patch.content,
    (keys) => takesVariables && !isInScript([...target(keys), ...keys]),
  );
  return {
    ...patch,
    content,
    ...(hasValues && { encrypted: true }),
    ...(templates.length > 0 && { templates }),
  };
}

export interface InlineManifests {
  readonly manifests: readonly Readonly<Record<string, unknown>>[];
  readonly key: string;
}

/** The inline manifests of a patch, and the key of their text. */
export function listInlineManifests(content: MachinePatch): InlineManifests {
  return content["kind"] === "KubeInlineManifestConfig"
    ? { manifests: [content], key: "manifest" }
    : { manifests: [getList(content, "cluster.inlineManifests")].flat().filter(isMapping), key: "contents" };
}

/** Replaces "@path" as the text of an inline manifest with that file. */
function includeManifests(draft: Draft, patch: UserPatch & { readonly content: MachinePatch }): UserPatch {
  const content = structuredClone(patch.content);
  const { manifests, key } = listInlineManifests(content);
  let { encrypted } = patch;
  for (const manifest of manifests) {
    const reference = manifest[key];
    if (typeof reference !== "string" || !reference.startsWith("@")) continue;
    const file = readReference(draft, patch.origin.path, reference);
    Object.assign(manifest, { [key]: file?.text });
    if (file?.encrypted) encrypted = true;
  }
  return { ...patch, content, ...(encrypted && { encrypted }) };
}

/** Where a key of a patch is written in its file. Undefined: the patch is in castle.yaml. */
export function placePatch(
  { files }: Castle,
  { file, line }: UserPatch["origin"],
  keys: Path,
): Place | undefined {
  if (file === undefined) return undefined;
  const read = readYamlDocuments(files?.get(file)?.text.reveal() ?? "", "talos");
  return "documents" in read
    ? read.documents.find(({ place }) => place([]).line === line)?.place(keys)
    : undefined;
}

/** Adds a problem at the start of a patch, in whichever file it is. */
export function reportPatch(
  draft: Draft,
  { path, file, line = 1 }: UserPatch["origin"],
  text: ProblemText,
): void {
  if (file === undefined) draft.problemUnquoted(path, text);
  else draft.problemIn(file, path, { ...text, line, column: 1 });
}

export function formatOrigin({ path, file, line }: UserPatch["origin"]): string {
  return file === undefined ? formatPath(path) : `${file}:${line}`;
}
