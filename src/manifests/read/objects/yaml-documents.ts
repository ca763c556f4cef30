import { type Document, isMap, isNode, LineCounter, parseAllDocuments, visit } from "yaml";

/** One document of a YAML file, as Kubernetes reads it. */
export interface YamlDocument {
  /** Undefined for an empty document. */
  readonly body: unknown;
  /** The number of its first line with content. */
  readonly line: number;
}

export interface YamlProblem {
  readonly line: number;
  readonly reason: string;
}

export interface YamlFile {
  readonly documents: readonly YamlDocument[];
  readonly problems: readonly YamlProblem[];
}

/** yes, off and n are booleans for kubectl, Argo CD and in kustomization.yaml, but strings in kustomize's resources. */
export type YamlReader = "kubectl" | "kustomize";

const OLD_BOOLEAN = {
  tag: "tag:yaml.org,2002:bool",
  default: true as const,
  test: /^(?:[YyNn]|[Yy]es|YES|[Nn]o|NO|[Oo]n|ON|[Oo]ff|OFF)$/,
  resolve: (text: string) => /^(?:y|yes|on)$/i.test(text),
};
const OLD_BOOLEAN_VALUE = /[\s[{,](?:y|n|yes|no|on|off)\s*(?:[\n,}\]#]|$)/i;
/** 0644 is a file's mode, and octal. */
const GO_OCTAL = {
  tag: "tag:yaml.org,2002:int",
  default: true as const,
  test: /^0[0-7]+$/,
  resolve: (text: string) => Number.parseInt(text, 8),
};
const MAX_ALIASES = 1000;

/** Long CRDs are slow to parse and rarely needed, so their `spec` stays text until the schema check reads it. */
const DEFINITION = /^kind:\s*["']?CustomResourceDefinition["']?\s*$/m;
const MAX_DEFINITION_LENGTH = 5000;

/** Whether both readers give the same result. */
export function isReadAlike(text: string): boolean {
  return !OLD_BOOLEAN_VALUE.test(text);
}

/** @param line where the text starts in its file, if it is embedded */
export function readDocuments(text: string, line = 1, reader: YamlReader = "kubectl"): YamlFile {
  const documents: YamlDocument[] = [];
  const problems: YamlProblem[] = [];
  for (const part of splitDefinitions(text)) {
    const counter = new LineCounter();
    const first = line + part.line;
    for (const document of parse(part.text, counter, reader)) {
      const [error] = document.errors;
      if (error !== undefined) {
        const reason = describeError(error);
        problems.push({ line: first + counter.linePos(error.pos[0]).line - 1, reason });
        continue;
      }
      const start = document.contents?.range[0] ?? 0;
      const at = first + counter.linePos(start).line - 1;
      try {
        if (part.spec !== undefined && isMap(document.contents)) document.set("spec", part.spec);
        const body: unknown = document.toJS({ maxAliasCount: MAX_ALIASES });
        // Throws for an alias inside its own anchor.
        if (part.text.includes("&")) JSON.stringify(body);
        documents.push({ body, line: at });
      } catch (error) {
        problems.push({ line: at, reason: describeError(error) });
      }
    }
  }
  return { documents, problems };
}

/** YAML for a body from `readDocuments`, which leaves the rest of a long CRD as text. */
export function formatDocument(body: Readonly<Record<string, unknown>>): string {
  const { spec, ...head } = body;
  if (body["kind"] !== "CustomResourceDefinition" || typeof spec !== "string") return JSON.stringify(body);
  return [...Object.entries(head).map(([key, value]) => `${key}: ${JSON.stringify(value)}`), spec].join("\n");
}

/** The line of a field in the document that starts at line `start`, or of its closest existing parent. */
export function lineAt(text: string, start: number, path: readonly (string | number)[]): number {
  const counter = new LineCounter();
  const document = parse(text, counter, "kustomize").find(
    ({ contents }) => counter.linePos(contents?.range[0] ?? 0).line >= start,
  );
  if (document === undefined) return start;
  for (let length = path.length; length > 0; length -= 1) {
    const parent = document.getIn(path.slice(0, length - 1), true);
    const key = path[length - 1];
    const pair = isMap(parent) ? parent.items.find((item) => String(item.key) === key) : undefined;
    const node = isNode(pair?.key) ? pair.key : document.getIn(path.slice(0, length), true);
    if (isNode(node) && node.range) return counter.linePos(node.range[0]).line;
  }
  return counter.linePos(document.contents?.range[0] ?? 0).line;
}

/** The line at which a map repeats a key. */
export function findDuplicateKey(text: string, key: string): number | undefined {
  const counter = new LineCounter();
  let line: number | undefined;
  for (const document of parse(text, counter, "kustomize")) {
    visit(document, {
      Map: (_, { items }) => {
        const second = items.filter((item) => String(item.key) === key)[1]?.key;
        if (isNode(second) && second.range) line ??= counter.linePos(second.range[0]).line;
      },
    });
  }
  return line;
}

/** Omits the text that the parser quotes, which may be a password. */
function describeError(error: unknown): string {
  const [reason = ""] = (error instanceof Error ? error.message : String(error)).split(
    / at line \d+|\n|(?<=\S): /,
  );
  if (reason.includes("circular structure")) return "An alias is used inside its own anchor";
  return reason.replace(/^The \S+ tag /, "The tag ");
}

function parse(text: string, counter: LineCounter, reader: YamlReader): readonly Document.Parsed[] {
  const found = parseAllDocuments(separateAliases(text), {
    uniqueKeys: false,
    logLevel: "silent",
    merge: true,
    customTags: (tags) => [...(reader === "kubectl" ? [OLD_BOOLEAN] : []), GO_OCTAL, ...tags],
    lineCounter: counter,
  });
  return Array.isArray(found) ? found : [];
}

/** Go reads `*name:` as a key that is an alias; YAML 1.2 makes the colon part of the name. */
function separateAliases(text: string): string {
  return text.replaceAll(/^([ \t-]*\*([\w-]+)):(?=\s|$)/gm, (whole, alias: string, name: string) =>
    text.includes(`&${name}`) ? `${alias} :` : whole,
  );
}

interface Part {
  readonly text: string;
  /** The rest of a long CRD, starting at `spec:`. */
  readonly spec?: string;
  /** Lines before it. */
  readonly line: number;
}

/** Splits text that contains long CRDs into documents, and separates their `spec`. */
function splitDefinitions(text: string): readonly Part[] {
  if (text.length < MAX_DEFINITION_LENGTH || !DEFINITION.test(text)) return [{ text, line: 0 }];
  const parts: Part[] = [];
  let line = 0;
  for (const part of text.split(/^(?=---(?:\s|$))/m)) {
    const spec =
      part.length > MAX_DEFINITION_LENGTH && DEFINITION.test(part) ? /^spec:/m.exec(part)?.index : undefined;
    parts.push(
      spec === undefined ? { text: part, line } : { text: part.slice(0, spec), spec: part.slice(spec), line },
    );
    line += part.split("\n").length - 1;
  }
  return parts;
}
