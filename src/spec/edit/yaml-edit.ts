import { isDeepStrictEqual } from "node:util";
import type { Pair, YAMLMap, YAMLSeq } from "yaml";
import { type Document, isMap, isNode, isPair, isScalar, isSeq, type Node, parseDocument } from "yaml";
import { CastleError } from "../../support/errors/castle-error.ts";
import { isMapping, omitFields } from "../config-tree.ts";
import { formatPath, type Path } from "../problem.ts";
import { toWrittenPath } from "../node-names.ts";

type Value = string | number | boolean | readonly string[];

/** The new value at a path of castle.yaml; undefined removes it. */
export interface YamlChange {
  readonly path: readonly [string, ...Path];
  readonly value: Value | undefined;
}

/** Replaces the characters from `start` to `end`. */
interface Splice {
  readonly start: number;
  readonly end: number;
  readonly text: string;
}

/**
 * Sets values in YAML text, preserving all other bytes, including comments and style.
 * @throws CastleError spec/not-editable if a value is shared through an anchor or uses unsupported syntax
 */
export function editYaml(text: string, requested: readonly YamlChange[]): string {
  const before: unknown = parseOrThrow(text).toJS();
  const changes = requested.map((change) => ({ ...change, path: toWrittenPath(before, change.path) }));
  const wanted = changes.reduce((value, { path, value: put }) => withValue(value, path, put), before);
  let edited = text;
  for (const change of changes) {
    for (const { start, end, text: put } of splicesOf(edited, change).toSorted((a, b) => b.start - a.start)) {
      edited = edited.slice(0, start) + put + edited.slice(end);
    }
  }
  // Verify the result, in case of a shared anchor or a bug.
  const after = parseOrThrow(edited);
  if (after.errors.length > 0 || !hasValue(after, wanted)) throw notEditableError(changes);
  return edited;
}

function hasValue(document: Document.Parsed, wanted: unknown): boolean {
  try {
    return isDeepStrictEqual(document.toJS(), wanted);
  } catch (error) {
    // An alias whose anchor was deleted.
    if (error instanceof ReferenceError) return false;
    throw error;
  }
}

function parseOrThrow(text: string): Document.Parsed {
  return parseDocument(text, { prettyErrors: false, uniqueKeys: false });
}

function splicesOf(text: string, change: YamlChange): readonly Splice[] {
  const document = parseOrThrow(text);
  let node: unknown = document.contents;
  for (const [depth, key] of change.path.entries()) {
    if (typeof key === "number") {
      node = isSeq(node) ? node.items[key] : undefined;
      continue;
    }
    if (!isMap(node)) throw notEditableError([change]);
    const pair = pairOf(node, key);
    const rest = change.path.slice(depth + 1);
    if (pair === undefined) {
      return change.value === undefined ? [] : [insertKey(text, node, key, flowText(rest, change.value))];
    }
    if (rest.length > 0) {
      node = valueOf(pair);
      continue;
    }
    if (change.value === undefined) return [removePair(text, node, pair)];
    return replacePair(text, pair, change);
  }
  return [];
}

function replacePair(text: string, pair: Pair, change: YamlChange): readonly Splice[] {
  const [value, wanted] = [valueOf(pair), change.value];
  if (typeof wanted === "object" && isSeq(value)) return listSplices(text, value, wanted, change);
  if (typeof wanted === "object" || wanted === undefined || !isScalar(value))
    throw notEditableError([change]);
  return [scalarSplice(value, String(wanted), change)];
}

function scalarSplice(node: unknown, wanted: string, change: YamlChange): Splice {
  if (!isScalar(node) || !node.range) throw notEditableError([change]);
  const [start, end] = node.range;
  if (node.type === "PLAIN") return { start, end, text: wanted };
  if (node.type === "QUOTE_DOUBLE" || node.type === "QUOTE_SINGLE") {
    return { start: start + 1, end: end - 1, text: wanted };
  }
  throw notEditableError([change]);
}

/** Item by item, so that what stays keeps its bytes and its comment. */
function listSplices(
  text: string,
  list: YAMLSeq,
  wanted: readonly string[],
  change: YamlChange,
): readonly Splice[] {
  const { items } = list;
  const common = Math.min(items.length, wanted.length);
  const kept = items
    .slice(0, common)
    .flatMap((item, index) =>
      isScalar(item) && item.value === wanted[index] ? [] : [scalarSplice(item, wanted[index] ?? "", change)],
    );
  if (common === 0) throw notEditableError([change]);
  const last = rangeOf(items[common - 1], change).end;
  // In a block list, an item's comment belongs to it.
  const extend = (offset: number) => (list.flow === true ? offset : lineEnd(text, offset));
  const at = extend(last);
  if (items.length > common)
    return [...kept, { start: at, end: extend(rangeOf(items.at(-1), change).end), text: "" }];
  const more = wanted.slice(common);
  if (more.length === 0) return kept;
  const { start } = rangeOf(items[0], change);
  const separator = list.flow === true ? ", " : newline(text) + text.slice(lineStart(text, start), start);
  return [...kept, { start: at, end: at, text: more.map((item) => separator + item).join("") }];
}

/** Appends a new key to a map, in the style of the existing keys. */
function insertKey(text: string, map: YAMLMap, key: string, value: string): Splice {
  const last = map.items.at(-1);
  if (map.flow === true) {
    if (last !== undefined) {
      const at = pairEnd(last);
      return { start: at, end: at, text: `, ${key}: ${value}` };
    }
    const open = (map.range?.[0] ?? 0) + 1;
    return { start: open, end: (map.range?.[1] ?? open + 1) - 1, text: ` ${key}: ${value} ` };
  }
  const first = map.items[0];
  if (last === undefined || first === undefined) throw notEditableError([{ path: [key], value }]);
  const indent = " ".repeat(keyStart(first) - lineStart(text, keyStart(first)));
  const at = pairLineEnd(text, last);
  return { start: at, end: at, text: `${newline(text)}${indent}${key}: ${value}` };
}

/** With its line, or in a flow map with its comma. */
function removePair(text: string, map: YAMLMap, pair: Pair): Splice {
  const index = map.items.indexOf(pair);
  if (map.flow !== true) {
    const start = lineStart(text, keyStart(pair));
    return {
      start,
      end: Math.min(text.length, pairLineEnd(text, pair) + newline(text).length),
      text: "",
    };
  }
  const before = map.items[index - 1];
  if (before !== undefined) return { start: pairEnd(before), end: pairEnd(pair), text: "" };
  const after = map.items[index + 1];
  return { start: keyStart(pair), end: after === undefined ? pairEnd(pair) : keyStart(after), text: "" };
}

function flowText(rest: Path, value: Value): string {
  const written = typeof value === "object" ? `[${value.join(", ")}]` : String(value);
  return rest.reduceRight<string>((inner, key) => `{ ${key}: ${inner} }`, written);
}

function pairOf(map: YAMLMap, key: string): Pair | undefined {
  return map.items.find((pair) => isScalar(pair.key) && pair.key.value === key);
}

function valueOf({ value }: Pair): Node | null {
  return isMap(value) || isSeq(value) || isScalar(value) ? value : null;
}

function keyStart({ key }: Pair): number {
  return isScalar(key) ? (key.range?.[0] ?? 0) : 0;
}

/** The offset after a pair, excluding trailing comments and line breaks. */
function pairEnd(pair: Pair): number {
  return contentEnd(pair.value) ?? (isScalar(pair.key) ? (pair.key.range?.[1] ?? 0) + 1 : 0);
}

function contentEnd(node: unknown): number | undefined {
  if (isPair(node)) return pairEnd(node);
  if ((isMap(node) || isSeq(node)) && node.flow !== true) return contentEnd(node.items.at(-1));
  return isNode(node) ? node.range?.[1] : undefined;
}

/** The end of the pair's last line. A block scalar includes its line break. */
function pairLineEnd(text: string, pair: Pair): number {
  return lineEnd(text, pairEnd(pair) - 1);
}

function rangeOf(node: unknown, change: YamlChange): { readonly start: number; readonly end: number } {
  if (isScalar(node) && node.range) return { start: node.range[0], end: node.range[1] };
  throw notEditableError([change]);
}

function lineStart(text: string, at: number): number {
  return text.lastIndexOf("\n", at - 1) + 1;
}

/** The offset of the line break, after any comment. */
function lineEnd(text: string, at: number): number {
  const end = text.indexOf("\n", at);
  if (end === -1) return text.length;
  return text[end - 1] === "\r" ? end - 1 : end;
}

function newline(text: string): string {
  return text.includes("\r\n") ? "\r\n" : "\n";
}

function withValue(value: unknown, [key, ...rest]: Path, put: Value | undefined): unknown {
  if (key === undefined) return put;
  if (Array.isArray(value))
    return value.map((item: unknown, index) => (index === key ? withValue(item, rest, put) : item));
  const map = isMapping(value) ? value : {};
  if (rest.length === 0 && put === undefined) return omitFields(map, String(key));
  return { ...map, [key]: withValue(map[key], rest, put) };
}

function notEditableError(changes: readonly YamlChange[]): CastleError {
  const lines = changes.map(({ path, value }) =>
    value === undefined ? `without ${formatPath(path)}` : `${formatPath(path)}: ${flowText([], value)}`,
  );
  return new CastleError("spec/not-editable", {
    message: `castle.yaml cannot be edited automatically, because this change touches an anchor, an alias or a multiline value: ${lines.join("; ")}`,
    hint: "make the change by hand, and run the same command again",
    details: { changes: changes.map(({ path, value }) => ({ path, value: value ?? null })) },
  });
}
