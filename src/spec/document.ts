import {
  type Alias,
  type Document,
  type ErrorCode,
  isAlias,
  isMap,
  isNode,
  isPair,
  isScalar,
  isSeq,
} from "yaml";
import { LineCounter, type Node, parseDocument, visit, type YAMLError, type YAMLMap } from "yaml";
import type { Path } from "./problem.ts";
import { normalizeNodeKeys } from "./node-names.ts";

export interface Place {
  readonly line: number;
  readonly column: number;
}

/** A YAML syntax error. `path` is set for a duplicate key, whose contents cannot be checked. */
interface YamlProblem extends Place {
  readonly message: string;
  readonly hint?: string;
  readonly path?: Path;
}

/** A castle.yaml as plain data, and where each part of it is written. */
export interface SpecDocument {
  readonly value: unknown;
  readonly problems: readonly YamlProblem[];
  /** The value at this path, or the key of the nearest ancestor that exists. */
  readonly place: (path: Path, part?: "value" | "key") => Place;
}

interface Explanation {
  /** A description for users. Defaults to the parser's message. */
  readonly description?: string;
  readonly hint: string;
}

const explanations: Partial<Record<ErrorCode, Explanation>> = {
  TAB_AS_INDENT: { hint: "indent with spaces" },
  BAD_INDENT: { hint: "indent the line like its neighbors, with spaces" },
  MULTIPLE_DOCS: { description: "a second document begins here", hint: "use one file per cluster" },
  MISSING_CHAR: { hint: "close the quote or the bracket that is open here" },
  BLOCK_AS_IMPLICIT_KEY: {
    description: "a value contains a colon and a space",
    hint: "put quotes around the value",
  },
  MULTILINE_IMPLICIT_KEY: {
    description: "this line is read as part of the previous value",
    hint: "indent the line like its neighbors, with spaces; a key ends with a colon",
  },
  UNEXPECTED_TOKEN: { hint: "put quotes around a value that begins with a special character" },
  BAD_SCALAR_START: { hint: "put quotes around the value" },
};

export const MARKDOWN_FENCE = { message: "this line has a Markdown fence", hint: "remove the line" };

export function explainYamlError(code: ErrorCode): Partial<Explanation> {
  return explanations[code] ?? {};
}

export function toPlace(lines: LineCounter, offset: number): Place {
  const { line, col } = lines.linePos(offset);
  return { line: Math.max(line, 1), column: Math.max(col, 1) };
}

/** Never throws. Invalid YAML is returned as problems, with an undefined `value`. */
export function readDocument(text: string): SpecDocument {
  const lines = new LineCounter();
  const document = parseDocument(text, {
    lineCounter: lines,
    prettyErrors: false,
    stringKeys: true,
    uniqueKeys: false,
  });
  const at = (offset: number) => toPlace(lines, Math.min(offset, text.length));
  const place = (path: Path, part: "value" | "key" = "value") => at(offsetOf(document, path, part));

  // After the first syntax error the parser is guessing, so later errors are meaningless.
  const [syntax] = document.errors;
  const unknownTag = document.warnings.find((warning) => warning.code === "TAG_RESOLVE_FAILED");
  const broken =
    syntax === undefined ? unknownTag : (findIndentationProblem(syntax, document.errors) ?? syntax);
  const refuse = (offset: number, text: Omit<YamlProblem, keyof Place>) => ({
    value: undefined,
    problems: [{ ...at(offset), ...text }],
    place,
  });
  if (broken !== undefined) {
    const fence = text.search(/^\uFEFF?```/m);
    if (fence >= 0) return refuse(fence, MARKDOWN_FENCE);
    const { description, hint } = explainYamlError(broken.code);
    const message = `the YAML cannot be read: ${description ?? toSentence(broken.message)}`;
    const offset =
      broken.code === "MULTILINE_IMPLICIT_KEY" ? nextLineStart(text, broken.pos[0]) : broken.pos[0];
    return refuse(offset, { message, ...(hint && { hint }) });
  }
  const alias = findBrokenAlias(document);
  if (alias !== undefined) {
    const { name, offset } = alias;
    return refuse(offset, { message: `the alias *${name} does not refer to an earlier, complete anchor` });
  }
  const problems = findDuplicates(document).map(({ key, path, first, again }): YamlProblem => {
    const message = `the key ${key} appears twice, first on line ${at(first).line}`;
    return { ...at(again), message, hint: "keep one of the two", path };
  });
  keepLabelTexts(document);
  try {
    const read = (): unknown => document.toJS({ maxAliasCount: 100 });
    for (const { offset, ...problem } of normalizeNodeKeys(document, read()))
      problems.push({ ...at(offset), ...problem });
    return { value: read(), problems, place };
  } catch {
    return refuse(0, { message: "the file has too many aliases: an anchor can be used about 100 times" });
  }
}

const LABEL_PATH = /^nodes (?:controlPlanes|workers|(?:pools|overrides) \S+) (?:labels|taints) /;

/** The values of labels and taints are text: 1.10 and 007 must not become 1.1 and 7. */
function keepLabelTexts(document: Document): void {
  visit(document, {
    Scalar(_key, scalar, ancestors) {
      if (typeof scalar.value === "string") return;
      const keys = ancestors.flatMap((one) =>
        isPair(one) && isScalar(one.key) ? [String(one.key.value)] : [],
      );
      if (LABEL_PATH.test(keys.join(" "))) scalar.value = scalar.value === null ? "" : scalar.source;
    },
  });
}

/** YAML reports a line that is indented too far as a colon in the value above it. */
function findIndentationProblem(first: YAMLError, errors: readonly YAMLError[]): YAMLError | undefined {
  if (first.code !== "BLOCK_AS_IMPLICIT_KEY") return undefined;
  return errors.find((error) => error.code === "MULTILINE_IMPLICIT_KEY" && error.pos[0] === first.pos[0]);
}

/** The first character of the line below. */
function nextLineStart(text: string, offset: number): number {
  const end = text.indexOf("\n", offset);
  return end === -1 ? offset : end + 1 + (/^[ \t]*/.exec(text.slice(end + 1))?.[0].length ?? 0);
}

function toSentence(message: string): string {
  const first = message.split("\n")[0] ?? message;
  return `${first.charAt(0).toLowerCase()}${first.slice(1)}`.replace(/[.:]$/, "");
}

interface Duplicate {
  readonly key: string;
  readonly path: Path;
  readonly first: number;
  readonly again: number;
}

/** Replaces the parser's `uniqueKeys`, whose time grows with the square of a mapping's size. */
export function findDuplicates(document: Document): Duplicate[] {
  const found: Duplicate[] = [];
  const walk = (node: unknown, path: Path): void => {
    if (isSeq(node)) node.items.forEach((item, index) => walk(item, [...path, index]));
    if (!isMap(node)) return;
    const seen = new Map<string, number>();
    for (const { key, value } of node.items) {
      if (!isScalar(key) || typeof key.value === "symbol") continue;
      const name = String(key.value);
      const offset = key.range?.[0] ?? 0;
      const first = seen.get(name);
      if (first === undefined) seen.set(name, offset);
      else found.push({ key: name, path: [...path, name], first, again: offset });
      walk(value, [...path, name]);
    }
  };
  walk(document.contents, []);
  return found;
}

/** The node that each alias refers to, in one pass: `resolve` visits the whole document for each alias. */
export function resolveAliases(document: Document): ReadonlyMap<Alias, Node | undefined> {
  const anchors = new Map<string, Node>();
  const targets = new Map<Alias, Node | undefined>();
  visit(document, {
    Node(_key, node) {
      if (isAlias(node)) targets.set(node, anchors.get(node.source));
      else if (node.anchor !== undefined) anchors.set(node.anchor, node);
    },
  });
  return targets;
}

/** Finds an alias without an anchor, or a recursive one. */
export function findBrokenAlias(document: Document): { name: string; offset: number } | undefined {
  for (const [alias, target] of resolveAliases(document)) {
    const offset = alias.range?.[0] ?? 0;
    if (target === undefined || (target.range?.[1] ?? 0) > offset) return { name: alias.source, offset };
  }
  return undefined;
}

export function offsetOf(document: Document, path: Path, part: "value" | "key"): number {
  let node: Node | null = document.contents;
  let key = node?.range?.[0] ?? 0;
  for (const step of path) {
    const child = childOf(isAlias(node) ? node.resolve(document) : node, step);
    if (child === undefined) return key;
    ({ key, node } = child);
  }
  // An empty value has no position, so use that of its key.
  const empty = isScalar(node) && node.range?.[0] === node.range?.[1];
  return part === "key" || empty ? key : (node?.range?.[0] ?? key);
}

interface Child {
  /** The offset of the key, or of the item if it has no key. */
  readonly key: number;
  readonly node: Node | null;
}

function childOf(node: Node | null | undefined, step: string | number): Child | undefined {
  const pair = isMap(node) ? pairOf(node, String(step)) : undefined;
  if (pair !== undefined && isNode(pair.key)) {
    return { key: pair.key.range?.[0] ?? 0, node: isNode(pair.value) ? pair.value : null };
  }
  const item: unknown = isSeq(node) && typeof step === "number" ? node.items[step] : undefined;
  return isNode(item) ? { key: item.range?.[0] ?? 0, node: item } : undefined;
}

/** The last of the pairs with this key: it is the one that counts. */
function pairOf(map: YAMLMap, key: string) {
  return map.items.findLast((pair) => isPair(pair) && isScalar(pair.key) && String(pair.key.value) === key);
}
