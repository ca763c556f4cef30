import {
  type Document,
  isAlias,
  isCollection,
  isMap,
  isScalar,
  LineCounter,
  type Node,
  parseAllDocuments,
  visit,
} from "yaml";
import { tryCall } from "../../../support/try-call.ts";

/** A parsed file of the repository. Offsets refer to `text`, so that an edit leaves the rest of the file unchanged. */
export interface YamlText {
  readonly path: string;
  readonly text: string;
  readonly documents: readonly Document.Parsed[];
  readonly lines: LineCounter;
}

/** Why castle does not edit the images in a document. For example, an edit would make a SOPS file fail its checksum. */
export type DocumentRule = "duplicate-key" | "not-yaml" | "sops" | "template";

/** Returns undefined if the file is not valid UTF-8. */
export function parseYamlText(path: string, bytes: Uint8Array): YamlText | undefined {
  // Keeps a byte order mark, because removing it would shift every offset.
  const text = tryCall(() => new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(bytes));
  if (text === undefined) return undefined;
  const lines = new LineCounter();
  // `documentRule` reports duplicate keys, so they must not be a parse error.
  const parsed = parseAllDocuments(text, {
    lineCounter: lines,
    logLevel: "silent",
    prettyErrors: false,
    uniqueKeys: false,
  });
  return { path, text, documents: [...parsed], lines };
}

export function documentRule({ text }: YamlText, document: Document.Parsed): DocumentRule | undefined {
  if (document.errors.length > 0) return /\{\{|\{%|<%/.test(text) ? "template" : "not-yaml";
  if (isMap(document.contents) && isMap(document.contents.get("sops"))) return "sops";
  return hasDuplicateKey(document) ? "duplicate-key" : undefined;
}

/** The names of the anchors that the document's aliases refer to: "base" for `*base`. */
export function aliasedAnchors(document: Document.Parsed): ReadonlySet<string> {
  const names = new Set<string>();
  visit(document, { Alias: (_key, { source }) => void names.add(source) });
  return names;
}

function hasDuplicateKey(document: Document.Parsed): boolean {
  let found = false;
  visit(document, {
    Map(_key, { items }) {
      const keys = items.flatMap(({ key }) => (isScalar(key) ? [String(key.value)] : []));
      // A map may have several merge keys.
      const own = keys.filter((key) => key !== "<<");
      found ||= new Set(own).size < own.length;
    },
  });
  return found;
}

/** The name of the node's anchor, if it has one: "base" for `&base`. */
export function anchorOf(node: unknown): string | undefined {
  return isScalar(node) || isCollection(node) ? node.anchor : undefined;
}

/** Returns the node itself, or the node that an alias refers to. */
export function valueOf(document: Document.Parsed, node: unknown): Node | undefined {
  if (isAlias(node)) return node.resolve(document);
  return isScalar(node) || isCollection(node) ? node : undefined;
}
