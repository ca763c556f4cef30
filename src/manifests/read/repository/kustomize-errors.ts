import { findDuplicateKey } from "../objects/yaml-documents.ts";
import { type BuildProblem, listUnreadable, PATCH_FIX } from "./build.ts";
import { type Entry, isResource, readObjects, readPatches } from "./kustomization.ts";
import { nameOf } from "./objects.ts";
import type { SourceFiles } from "./source-files.ts";
import { asMapping, listLeaves, asList, asText } from "../../../spec/config-tree.ts";

const MAX_MESSAGE_LENGTH = 400;
const QUOTED = String.raw`"(?:[^"\\]|\\.)*"`;

/** Removes the chain of bases that precedes the cause, and the content of files that kustomize quotes. */
const CLEANUPS: readonly (readonly [RegExp, string])[] = [
  [/^.*(?:recursed accumulation of path|couldn't make target for path) '[^\n]*?': /s, ""],
  [/^.*accumulation err='(.*)': (?:must build at|new root|evalsymlink).*$/s, "$1"],
  [/^.*accumulation err='.*': (?=expected kind)/s, ""],
  [/^(?:accumulating \w+: |accumulateDirectory: "?)+/, ""],
  [/trouble configuring builtin \w+ with config: `.*\n`: /s, ""],
  [/^.*resid\.ResId\{.*Kind:"(\w*)".*Name:"([^"]*)", Namespace:"[^"]*"\}/s, "$1 $2"],
  // All files exist. kustomize tries inline YAML as a path if it cannot parse it.
  [
    /^(?:open .*: (?:no such file or directory|file name too long)|accumulating resources from '\{.*)$/s,
    "the inline YAML is invalid, or lacks kind or metadata.name",
  ],
  [/^decoding .*/s, "the JSON patch is not a list of operations"],
  [/ &\{0x[^}]*\}/, ""],
  [/^.*(mapping key "[^"]*" already defined).*$/s, "yaml: $1"],
  [/(?:map\[\w+(?: \{\})?\]|&?\w+\.\w+\{).*?(?=: (?:json|yaml): |$)/s, "…"],
  [new RegExp(String.raw`\[patch: ${QUOTED}\]`, "gs"), "(inline patch)"],
  [/literal sources .*/s, "a literal must have the form KEY=VALUE"],
  [/(invalid utf8 bytes|in object|node contents|invalid map key|, value|fails configuration).*/s, "$1 …"],
  [new RegExp(`(parsing|value:?|anchor) (?:${QUOTED}|'.*')`, "g"), "$1 …"],
  [/(!!\w+) `.*`/gs, "$1"],
  [/(?:\{\\*"|\[patch: ).*/s, "…"],
  [/(errors|Failed to read kustomization file under .*):\s*\n\s*/g, "$1: "],
  [/^…: |\n.*/gs, ""],
];

/** The error in a program's standard error. Some builds of kubectl, such as Google's, use the klog format. */
export function extractError(stderr: string): string | undefined {
  const [, quoted, block] = /"command failed" err=(?:"(.*)"|<\n(.*)\n >)\s*$/s.exec(stderr) ?? [];
  if (quoted !== undefined) return unquote(quoted);
  return block?.replaceAll(/^\t/gm, "") ?? /^error: (.*)/ims.exec(stderr)?.[1];
}

function unquote(text: string): string {
  return text.replaceAll(/\\(.)/g, (_, sign: string) => (sign === "n" ? "\n" : sign));
}

/** The innermost cause in kustomize's error text. */
export function findCause(error: string): string {
  let text = error.trim();
  // The error of a component is quoted as a Go string, once for each level.
  for (let match; (match = /accumulateDirectory: "(.*)"$/s.exec(text)); ) {
    text = unquote(match[1] ?? "");
  }
  for (const [pattern, replacement] of CLEANUPS) text = text.replace(pattern, replacement);
  return text;
}

const FIXES: readonly (readonly [RegExp, string])[] = [
  [/unknown field/, "correct or remove the field"],
  [/cannot unmarshal (?:number|bool) .* type string/, "put the value in quotes"],
  [/already defined/, "remove one of the two keys"],
  [/already registered id/, "include the object only once"],
  [/kind should be/, "set kind: Kustomization, or kind: Component"],
  [/expected kind/, "list a Component under components, and a Kustomization under resources"],
  [/must specify a target/, "add a target to the patch"],
  [/no matches for|no resource matches/, PATCH_FIX],
  [/cannot merge or replace/, "use the name and namespace of an existing object, or remove behavior"],
  [/unable to find field/, "correct the field path, or set options.create"],
];

/** @param entry the one that causes the error, if known */
export function describeError(
  files: SourceFiles,
  cause: string,
  entry: Entry | undefined,
  all: readonly Entry[],
): Omit<BuildProblem, "place"> & { readonly place?: string } {
  const [file = ""] = entry?.files ?? [];
  const [unread] = /\/kustomization[^/]*$/i.test(file) ? listUnreadable(files, file) : [];
  // kustomize can parse this kustomization, but castle cannot.
  if (unread !== undefined && !cause.includes("yaml: ")) return unread;
  const place = findPlace(files, cause, entry, all);
  const shown = files.show(files.root);
  let message = cause.replaceAll(`${files.root}/`, shown === "." ? "" : `${shown}/`);
  for (const secret of listSecrets(files, all)) message = mask(message, secret);
  return {
    ...(place === undefined ? {} : { place }),
    message: message.replaceAll(/\p{Cc}/gu, " ").slice(0, MAX_MESSAGE_LENGTH),
    fix: FIXES.find(([pattern]) => pattern.test(cause))?.[1],
    isTolerated:
      entry?.isRewritten === true &&
      entry.child === undefined &&
      /^invalid Kustomization: json: (?:unknown field|cannot unmarshal (?:number|bool) .* type string)/.test(
        cause,
      ),
  };
}

function findPlace(
  files: SourceFiles,
  cause: string,
  entry: Entry | undefined,
  all: readonly Entry[],
): string | undefined {
  const key = /mapping key "(.*)" already defined/.exec(cause)?.[1];
  for (const file of key === undefined ? [] : [entry, ...all].flatMap((one) => one?.files ?? [])) {
    const line = findDuplicateKey(files.textOrEmpty(file), key ?? "");
    if (line !== undefined) return files.place(file, line);
  }
  if (entry === undefined) return undefined;
  const [file] = entry.files;
  if (file !== undefined && (isResource(entry) || entry.field.startsWith("patches"))) {
    const isIncomplete = /missing (?:kind|metadata|Resource)/.test(cause);
    const found =
      files.yaml(file).problems[0] ??
      files.objects(file).find((one) => isIncomplete && (nameOf(one) === "" || !("kind" in one.body)));
    if (found !== undefined) return files.place(file, found.line);
  }
  const field = /unknown field "(.*)"|struct field \S*\.(\w+)/.exec(cause)?.slice(1).join("");
  const path = listLeaves(entry.value).find((leaf) => leaf.path.at(-1) === field)?.path ?? [];
  return files.placeOf({ ...entry.at, path: [...entry.at.path, ...path] });
}

/** The values of Secrets in resources, generators and patches, longest first. */
function listSecrets(files: SourceFiles, entries: readonly Entry[]): readonly string[] {
  const values = entries
    .flatMap((entry) => [...readObjects(files, entry), ...readPatches(files, entry)])
    .flatMap(({ body }) => {
      const { kind, data, stringData } = asMapping(body);
      if (kind === "Secret") return [data, stringData, Object.values(asMapping(data)).map(decodeBase64)];
      return asList(body)
        .map(asMapping)
        .map(({ path, value }) => (/^\/(?:data|stringData)/.test(asText(path)) ? value : ""));
    });
  return listLeaves(values)
    .flatMap(({ value }) => asText(value).split("\n"))
    .flatMap((line) => (line.trim() === "" ? [] : [line.trim(), Buffer.from(line).toString("base64")]))
    .toSorted((one, other) => other.length - one.length);
}

/** Masks whole words only, so that a short value does not garble the message. */
function mask(message: string, secret: string): string {
  return message.replaceAll(secret, (match, at: number) =>
    /\w/.test(`${message[at - 1] ?? ""}${message[at + match.length] ?? ""}`) ? match : "[secret]",
  );
}

function decodeBase64(value: unknown): string {
  return Buffer.from(asText(value), "base64").toString();
}
