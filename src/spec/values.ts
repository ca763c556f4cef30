import type { Secret } from "../support/secret.ts";
import type { Castle } from "./castle.ts";
import { isMapping } from "./config-tree.ts";
import type { Draft } from "./draft.ts";
import { formatPath, type Path } from "./fault.ts";
import { NOT_READ, type ReferencedFile, type SpecFiles } from "./references.ts";

/** Not ${secret:-default} and ${secret:4}, which belong to the shell. */
const NAME = String.raw`(?!-|\d+(?![\w.-]))[\w.-]+`;
/** Talos fills in the lower-case ones in kernel arguments, and the others would be those of the operator's machine. */
const FOREIGN = "uuid|serial|mac|hostname|code|HOME|HOSTNAME|PATH|PWD|SHELL|USER";
const VARIABLE = String.raw`(?!(?:${FOREIGN})\})[A-Za-z_]\w*`;
const STORED_ONLY = new RegExp(String.raw`\$?\$\{secret:${NAME}\}`, "g");
const ANY = new RegExp(String.raw`\$?\$\{(?:secret:${NAME}|${VARIABLE})\}`, "g");
const WHOLE = new RegExp(String.raw`^\$\{(?:secret:(${NAME})|(${VARIABLE}))\}$`);

/** Files, manifests and pods have variables of their own. */
const SCRIPT_KEY = /^(?:contents?|manifest|pods?|command|args)$/;

export function isInScript(keys: Path): boolean {
  return keys.some((key) => SCRIPT_KEY.test(String(key)));
}

export function isValueName(name: string): boolean {
  return parsePlaceholder(`\${secret:${name}}`) !== undefined;
}

/** Whether castle may replace or reject a part of this string in a patch. */
export function hasPlaceholder(text: string): boolean {
  return text.search(ANY) >= 0;
}

/** Values are among a spec's files, each under its placeholder. Undefined: the text is not a single placeholder. */
export function parsePlaceholder(text: string): { name: string; isVariable: boolean } | undefined {
  const [, stored, variable] = WHOLE.exec(text) ?? [];
  const name = stored ?? variable;
  return name === undefined ? undefined : { name, isVariable: variable !== undefined };
}

/** It has no bytes, because it is not on disk. */
export function toValueFile(text: Secret): ReferencedFile {
  return { bytes: new Uint8Array(), text, encrypted: true };
}

/** Entries for the files of `parseSpec`. @param values by NAME, without the store's prefix */
export function provideValues(values: ReadonlyMap<string, Secret>): SpecFiles {
  return new Map(
    [...values].flatMap(([name, value]) =>
      [`\${secret:${name}}`, `\${${name}}`]
        .filter((placeholder) => parsePlaceholder(placeholder) !== undefined)
        .map((placeholder) => [placeholder, toValueFile(value)] as const),
    ),
  );
}

/** The files of the spec as they are on disk, without its values. */
export function listFileBytes({ files }: Castle): ReadonlyMap<string, Uint8Array> {
  return new Map(
    [...(files ?? [])].flatMap(([name, { bytes }]) =>
      parsePlaceholder(name) ? [] : [[name, bytes] as const],
    ),
  );
}

/** Undefined: the value is not available here, or the draft has a fault now. */
export function readValue(draft: Draft, path: Path, placeholder: string): string | undefined {
  const file = draft.openFile(placeholder) ?? NOT_READ;
  if (!("problem" in file)) return file.locked === undefined ? file.text.reveal() : undefined;
  draft.fault(path, {
    message: `${formatPath(path)} needs ${placeholder}, which ${file.problem}`,
    hint: file.hint,
  });
  return undefined;
}

/**
 * Replaces the placeholders in all strings of a document, once. One whose value is not available stays, so that the
 * other settings can still be read; `assertUnlocked` keeps it from the cluster.
 * @param takesVariables whether ${NAME} is a placeholder in a string, in addition to ${secret:NAME}
 */
export function fillValues<Content>(
  draft: Draft,
  path: Path,
  content: Content,
  takesVariables: (keys: Path, text: string) => boolean,
): { readonly content: Content; readonly hasValues: boolean } {
  let hasValues = false;
  const replace = (found: string) => {
    if (found.startsWith("$$")) return found.slice(1);
    hasValues = true;
    return readValue(draft, path, found) ?? found;
  };
  const fill = (value: unknown, keys: Path): unknown => {
    if (typeof value === "string")
      return value.replaceAll(takesVariables(keys, value) ? ANY : STORED_ONLY, replace);
    if (Array.isArray(value)) return value.map((item, index) => fill(item, [...keys, index]));
    if (!isMapping(value)) return value;
    if (Object.keys(value).some((key) => key.search(STORED_ONLY) >= 0)) {
      draft.faultUnquoted(path, {
        message: `${formatPath(path)} has a placeholder in a key`,
        hint: "write the key itself: castle shows keys in its output",
      });
    }
    return Object.fromEntries(
      Object.entries(value).map(([key, child]) => [key, fill(child, [...keys, key])]),
    );
  };
  // oxlint-disable-next-line typescript/no-unsafe-type-assertion -- only the text of strings changes
  return { content: fill(content, []) as Content, hasValues };
}
