/* Finds credentials in a patch, and in the YAML or JSON inside its strings. */
import {
  type Document,
  isAlias,
  isMap,
  isScalar,
  isSeq,
  parseAllDocuments,
  type Scalar,
  visit,
  type YAMLMap,
} from "yaml";
import { resolveAliases } from "../../spec/document.ts";
import {
  classifyName,
  isCredentialFile,
  isHarmless,
  isIdentifierName,
  isLoginOrHook,
  isSetting,
  isUnexplainedVariable,
} from "./credential-names.ts";
import {
  findAllValues,
  findArguments,
  findDoubtful,
  findNamed,
  findRandom,
  findShapes,
  type Span,
  shiftSpans,
  spanAll,
} from "./credential-text.ts";

interface Scope {
  /** The key of the value, or the name of its variable. */
  readonly name: string;
  /**
   * talos: a field of Talos. environment: one of its variables. free: a part of a file, manifest, or command.
   * schema: a description of values. sensitive: below a sensitive name. secret: a Secret's data.
   */
  readonly kind: "talos" | "environment" | "free" | "schema" | "sensitive" | "secret";
  /** The path of the file whose content this is. */
  readonly file?: string | undefined;
}

/** The credentials in each scalar of a document, as offsets in its value. Spans may overlap. */
export function findCredentials(
  document: Document,
  root: Scope = { name: "", kind: "talos" },
): ReadonlyMap<Scalar, readonly Span[]> {
  const found = new Map<Scalar, readonly Span[]>();
  const add = (scalar: Scalar, spans: readonly Span[]) => {
    if (spans.length > 0) found.set(scalar, [...(found.get(scalar) ?? []), ...spans]);
  };
  const aliases = resolveAliases(document);
  const followed = new Set<string>();
  const walk = (node: unknown, scope: Scope): void => {
    if (isScalar(node)) add(node, findInValue(readText(node), scope));
    const id = isAlias(node) ? JSON.stringify([node.range, scope]) : "";
    if (isAlias(node) && !followed.has(id)) {
      followed.add(id);
      walk(aliases.get(node), scope);
    }
    if (isSeq(node)) for (const item of node.items) walk(item, scope);
    if (isMap(node))
      for (const { key, value } of node.items) walk(value, enterKey(scope, node, readText(key)));
    for (const [scalar, spans] of findInCommand(node)) add(scalar, spans);
  };
  walk(document.contents, root);
  return found;
}

function readText(node: unknown): string {
  return isScalar(node) && typeof node.value === "string" ? node.value : "";
}

/** Their `key` is the name of a label or of an entry. */
const SELECTOR = /(?:Ref|^(?:tolerations|match(?:Expressions|Fields)|items|extract)|[tT]aints)$/;
/** Sensitive words, but sections of ordinary settings. */
const SECTION =
  /^(?:authentication|authorization(?:Config)?|(?:external|sealed)-secrets|credentialProviderConfig|serviceAccountToken)$/;

function readField(map: YAMLMap, ...keys: string[]): string | undefined {
  return keys.map((key) => readText(map.get(key, true))).find(Boolean);
}

function isManifest({ name }: Scope, key: string): boolean {
  return key === "manifest" || name === "inlineManifests";
}

function holdsSecrets({ name, kind }: Scope, map: YAMLMap, key: string): boolean {
  return (
    (/^(?:string|binary)?data$/i.test(key) && (key !== "data" || readField(map, "kind") === "Secret")) ||
    key === "literals" ||
    (/(?:passwords|tokens|api_?keys|^secrets)$/i.test(key) && isMap(map.get(key))) ||
    /^(?:static\.passphrase|auth\.password)$/.test(`${name}.${key}`) ||
    (kind === "talos" && /headers$|^password$/i.test(key))
  );
}

function enterKey(scope: Scope, map: YAMLMap, key: string): Scope {
  const { kind } = scope;
  if (key === "$patch" || key === "openAPIV3Schema") return { name: key, kind: "schema" };
  if (kind === "secret" || kind === "schema") return { name: key, kind };
  if (holdsSecrets(scope, map, key)) return { name: key, kind: "secret" };
  if (kind === "talos" && /^(?:env|environment|variables)$/.test(key))
    return { name: "", kind: "environment" };
  if (kind === "talos" && /^(?:sysctls|sysfs|params)$/.test(scope.name) && !/(?:secret|_key)$/.test(key))
    return { name: "", kind };
  if (kind !== "sensitive" && /^contents?$/.test(key) && !isManifest(scope, key))
    return { name: "", kind: "free", file: readField(map, "path", "mountPath", "name") ?? "" };
  if (
    /^(?:key|secretKey)$/.test(key) &&
    (SELECTOR.test(scope.name) || ["operator", "effect", "remoteRef"].some((one) => map.has(one)))
  )
    return { name: "label", kind: "free" };
  return enterName(scope, map, key);
}

function enterName(scope: Scope, map: YAMLMap, key: string): Scope {
  const { kind } = scope;
  const name = key === "value" ? (readField(map, "name", "key", "path") ?? scope.name) : key;
  const nameClass = classifyName(name);
  if (
    scope.name === "data" &&
    /\.\w+$/.test(key) &&
    readText(map.get(key, true)).includes("\n") &&
    kind === "free"
  )
    return { name: "", kind, file: key };
  if (SECTION.test(key) && !isScalar(map.get(key, true))) return { name, kind };
  if (
    nameClass === "sensitive" ||
    (kind === "sensitive" &&
      nameClass !== "descriptive" &&
      !/\.items$|^auth\.database$/.test(`${scope.name}.${key}`))
  )
    return { name, kind: "sensitive" };
  const isFree = kind === "sensitive" || isManifest(scope, key) || /^(?:pods?|args|entrypoint)$/.test(key);
  return { name, kind: isFree ? "free" : kind };
}

/** Reads a list as one command line, so that an item can be the value of the one before it. */
function findInCommand(node: unknown): readonly (readonly [Scalar, readonly Span[]])[] {
  const lists = isMap(node) ? ["entrypoint", "command", "args"].map((key) => node.get(key, true)) : [node];
  const items = lists.flatMap((list: unknown) => (isSeq(list) ? list.items : [])).filter(isScalar);
  if (items.length < 2) return [];
  const words = items.map((item) => readText(item).replaceAll(/[\s"'\\,;|&<>]/g, "~") || "0");
  const spans = findArguments(words.join(" "));
  let next = 0;
  return items.map((item, index) => {
    const [start, { length }] = [next, readText(item)];
    next += (words[index]?.length ?? 0) + 1;
    // A script is scanned as text.
    const own = shiftSpans(spans, -start).filter(
      ([from, to]) => to > 0 && from < (/\s/.test(readText(item)) ? 1 : length),
    );
    return [item, own.map(([from]) => [Math.max(from, 0), length] as const)];
  });
}

/** Nothing explains an unknown variable, or a file with a single word. tokenFile may be the content instead of a path. */
function isUnexplained(text: string, { name, kind, file }: Scope): boolean {
  return (
    (kind === "environment" && isUnexplainedVariable(name, text)) ||
    (file !== undefined && /^(?![[{<])[^\s=]+=*$/.test(text.trim()) && classifyName(file) === "unknown") ||
    (/file$/i.test(name) && isCredentialFile(name) && !/^[\w$(){}.-]*\/[\w$(){}./-]*$/.test(text))
  );
}

function findInValue(text: string, scope: Scope): readonly Span[] {
  const { name, kind } = scope;
  if (kind === "secret") return spanAll(text);
  if (isHarmless(text.trim())) return [];
  if (kind === "sensitive" || isLoginOrHook(name, text)) return spanAll(text);
  if (kind === "schema") return name === "description" ? [] : findShapes(text);
  const variable = kind === "environment" && name === "" ? /^([\w.-]+)=/.exec(text)?.[1] : undefined;
  if (variable !== undefined) {
    const inner: Scope = {
      name: variable,
      kind: classifyName(variable) === "sensitive" ? "sensitive" : kind,
    };
    return shiftSpans(findInValue(text.slice(variable.length + 1), inner), variable.length + 1);
  }
  if (isUnexplained(text, scope) && !isSetting(text.trim())) return spanAll(text);
  return /:\s|":|^- /.test(text) ? findInDocuments(text, scope) : findInText(text, scope);
}

function holdsCredentials({ file }: Scope, text: string): boolean {
  return file !== undefined && isCredentialFile(file) && !text.startsWith("#!");
}

function findInText(text: string, scope: Scope): readonly Span[] {
  // A Secret that cannot be parsed, such as one in a script.
  if (/kind\\?["']?:\s*\\?["']?Secret\b/.test(text) && /data\\?["']?:/i.test(text)) return spanAll(text);
  const isIdentifier = isIdentifierName(scope.name) && (scope.kind === "talos" || !text.includes("\n"));
  const isExplained =
    isIdentifier ||
    scope.kind === "talos" ||
    (classifyName(scope.name) !== "unknown" && scope.name !== "args");
  return [
    ...findShapes(text),
    ...(/[\s=:<]|^-/.test(text) ? findNamed(text) : []),
    ...(isIdentifier ? [] : findRandom(text)),
    ...(isExplained ? [] : findDoubtful(text)),
    ...(holdsCredentials(scope, text) ? findAllValues(text) : []),
  ];
}

/** What is not YAML or JSON is scanned as text. */
function findInDocuments(text: string, scope: Scope): readonly Span[] {
  const documents = [
    ...parseAllDocuments(text, { schema: "failsafe", uniqueKeys: false, prettyErrors: false }),
  ];
  if (!documents.some(isStructured)) return [...findInText(text, scope), ...findInComments(text)];
  return documents.flatMap((document, index) => {
    const start = index === 0 ? 0 : document.range[0];
    const source = text.slice(start, documents[index + 1]?.range[0]);
    if (!isStructured(document))
      return shiftSpans([...findInText(source, scope), ...findInComments(source)], start);
    const isSensitive = holdsCredentials(scope, text) && !document.has("apiVersion");
    const found = findCredentials(document, { name: "", kind: isSensitive ? "sensitive" : "free" });
    const frame = blankValues(source, start, document);
    return [
      ...[...found].flatMap(([scalar, spans]) => locateInSource(text, scalar, spans)),
      ...shiftSpans([...findShapes(frame), ...findInComments(frame)], start),
    ];
  });
}

/** A line of a script may be valid YAML too, but not with such keys. A warning is about a value that was read as a tag. */
function isStructured({ errors, warnings, contents }: Document.Parsed): boolean {
  if (errors.length > 0 || warnings.some(({ message }) => !message.includes("tag:yaml.org"))) return false;
  return (
    isSeq(contents) ||
    (isMap(contents) && contents.items.every(({ key }) => /^[^\s="']+$/.test(readText(key))))
  );
}

/** Leaves the keys and comments of a document that starts at this offset. */
function blankValues(source: string, offset: number, document: Document): string {
  let frame = "";
  visit(document, {
    Scalar(position, { range }) {
      if (position !== "key" && range)
        frame += source.slice(frame.length, range[0] - offset) + "\n".repeat(range[1] - range[0]);
    },
  });
  return frame + source.slice(frame.length);
}

/** Settings that are commented out still have their credentials. */
function findInComments(text: string): readonly Span[] {
  return [...text.matchAll(/(?<!\S)#.*(?:\r?\n[ \t]*#.*)*/g)].flatMap(({ 0: comment, index }) => {
    if (/^# Source: \S+$/.test(comment)) return [];
    const scope = { name: "description", kind: "free" } as const;
    const code = comment.replaceAll(/^[ \t#]+/gm, (marks) => " ".repeat(marks.length));
    const isCode = /^\s*(?:- |[\w.-]+:\s)/.test(code) && !code.includes("#");
    return shiftSpans(isCode ? findInDocuments(code, scope) : findInText(comment, scope), index);
  });
}

const CHARACTER: Readonly<Record<string, RegExp>> = {
  QUOTE_DOUBLE: /\\(?:x..|u.{4}|[^])|\S/g,
  QUOTE_SINGLE: /''|\S/g,
};

/** Turns offsets in a scalar's value into offsets in its source, which differs in white space and escapes. */
function locateInSource(text: string, scalar: Scalar, spans: readonly Span[]): readonly Span[] {
  const [from = 0, to = 0] = scalar.range ?? [];
  const type = scalar.type ?? "";
  const quote = type.startsWith("QUOTE") ? 1 : 0;
  const start = type.startsWith("BLOCK") ? text.indexOf("\n", from) + 1 : from + quote;
  const body = text.slice(start, to - quote);
  const characters = [...body.matchAll(CHARACTER[type] ?? /\S/g)].filter(([one]) => !/^\\[nrt\s]/.test(one));
  const count = (end?: number) => readText(scalar).slice(0, end).replaceAll(/\s+/g, "").length;
  if (characters.length !== count()) return shiftSpans(spanAll(body), start);
  return spans.flatMap((span): readonly Span[] => {
    const [first, last] = [characters[count(span[0])], characters[count(span[1]) - 1]];
    return first && last ? [[start + first.index, start + last.index + last[0].length]] : [];
  });
}
