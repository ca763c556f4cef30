import { mapValues } from "es-toolkit";
import { Secret } from "../support/secret.ts";
import { sha256 } from "../support/sha256.ts";
import type { Castle } from "./castle.ts";
import { isMapping } from "./config-tree.ts";
import type { Draft } from "./draft.ts";
import { formatPath, type Path } from "./problem.ts";
import {
  type Literals,
  readNeeded,
  type ReferencedFile,
  type SpecFiles,
  type Template,
} from "./references.ts";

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

/** The form in which a patch keeps this text as it is, below these keys. */
export function escapePlaceholders(text: string, keys: Path): string {
  return text.replaceAll(isInScript(keys) ? STORED_ONLY : ANY, (found) => `$${found}`);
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

/** The name of the entry for `Literals`. Among the files, they also apply when an edited spec is parsed. */
const LITERALS = "\0literals";

export function provideLiterals(literals: Literals): readonly [string, ReferencedFile] {
  return [LITERALS, { ...toValueFile(new Secret("")), literals }];
}

export function getLiterals(files: SpecFiles | undefined): Literals | undefined {
  const file = files?.get(LITERALS);
  return file === undefined || "problem" in file ? undefined : file.literals;
}

export function hasAssumedTemplates({ files }: Castle): boolean {
  return (getLiterals(files)?.assumed.length ?? 0) > 0;
}

export function listTemplates({ talos, nodes }: Castle): readonly Template[] {
  const all = [talos, ...nodes].flatMap(({ patches }) => patches).flatMap(({ templates = [] }) => templates);
  return [...new Map(all.map((template) => [template.id, template])).values()];
}

/** Escaped ones keep both dollar signs. */
export function listPlaceholders({ text }: Template): readonly string[] {
  return text.reveal().match(ANY) ?? [];
}

export function removeEscapes({ text }: Template): string {
  return text.reveal().replaceAll(ANY, (found) => found.replace(/^\$(?=\$)/, ""));
}

export function replacePlaceholders(text: string, read: (placeholder: string) => string): string {
  return text.replaceAll(ANY, (found) => (found.startsWith("$$") ? found.slice(1) : read(found)));
}

export function removePlaceholders(text: string): string {
  return text.replaceAll(ANY, "");
}

export interface SpecVariable {
  readonly name: string;
  readonly text: Secret;
  readonly backedUp: Secret | undefined;
}

/** The values that came from the environment. */
export function listVariables({ files }: Castle): readonly SpecVariable[] {
  return [...(files ?? [])].flatMap(([placeholder, { text, backedUp, isFromEnvironment }]) => {
    const name = parsePlaceholder(placeholder)?.name;
    return isFromEnvironment && name !== undefined ? [{ name, text, backedUp }] : [];
  });
}

/** Names the variables that were read and the placeholders that stay text, without any value. */
export function describeValues(castle: Castle): {
  readonly variables?: readonly string[];
  readonly notes: readonly string[];
} {
  const variables = listVariables(castle).map(({ name }) => name);
  const { ids = [], assumed = [], lacksStore } = getLiterals(castle.files) ?? {};
  const select = (isLiteral: boolean, isAssumed: boolean) =>
    listTemplates(castle)
      .filter(({ id }) => ids.includes(id) === isLiteral && assumed.includes(id) === isAssumed)
      .flatMap(listPlaceholders);
  const unread = "No node shows whether it runs these as text, as before castle 0.4.0, so castle";
  const groups = [
    ["Values from the environment", variables, ""],
    ["Kept as text, as before castle 0.4.0", select(true, false), ""],
    [`${unread} keeps them`, select(true, true), `. To insert a value, write \${secret:NAME}`],
    [
      `${unread} replaces them`,
      lacksStore ? [] : select(false, true),
      ". To keep one as it is, put another $ before it",
    ],
  ] as const;
  const notes = groups.flatMap(([title, names, advice]) =>
    names.length === 0 ? [] : `${title}: ${[...new Set(names)].join(", ")}${advice}`,
  );
  return { notes, ...(variables.length > 0 && { variables }) };
}

/** The files of the spec as they are on disk, without its values. */
export function listFileBytes({ files }: Castle): ReadonlyMap<string, Uint8Array> {
  return new Map(
    [...(files ?? [])].flatMap(([name, { bytes }]) =>
      parsePlaceholder(name) || name === LITERALS ? [] : [[name, bytes] as const],
    ),
  );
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
): { readonly content: Content; readonly hasValues: boolean; readonly templates: readonly Template[] } {
  const templates: Template[] = [];
  let hasValues = false;
  const replace = (found: string) => {
    if (found.startsWith("$$")) return found.slice(1);
    hasValues = true;
    return readNeeded(draft, path, found)?.text ?? found;
  };
  const fillText = (text: string, keys: Path) => {
    if (!takesVariables(keys, text)) return text.replaceAll(STORED_ONLY, replace);
    if (!hasPlaceholder(text)) return text;
    const id = sha256(JSON.stringify([...keys.filter((key) => typeof key === "string"), text]));
    templates.push({ id, text: new Secret(text) });
    return getLiterals(draft.files)?.ids.includes(id) === true ? text : text.replaceAll(ANY, replace);
  };
  const fill = (value: unknown, keys: Path): unknown => {
    if (typeof value === "string") return fillText(value, keys);
    if (Array.isArray(value)) return value.map((item, index) => fill(item, [...keys, index]));
    if (!isMapping(value)) return value;
    if (Object.keys(value).some((key) => key.search(STORED_ONLY) >= 0)) {
      draft.problemUnquoted(path, {
        message: `${formatPath(path)} has a placeholder in a key`,
        hint: "write the key itself: castle shows keys in its output",
      });
    }
    return mapValues(value, (child, key) => fill(child, [...keys, key]));
  };
  // oxlint-disable-next-line typescript/no-unsafe-type-assertion -- only the text of strings changes
  return { content: fill(content, []) as Content, hasValues, templates };
}
