import {
  type Document,
  isAlias,
  isMap,
  isPair,
  isScalar,
  isSeq,
  type Pair,
  type Scalar,
  visit,
  type YAMLMap,
} from "yaml";
import type { ImagePlace, PlaceRule, Span } from "./image-place.ts";
import { aliasedAnchors, anchorOf, documentRule, valueOf, type YamlText } from "./yaml-text.ts";
import { type ReferenceParts, splitReference } from "../../registry/image-name.ts";

/**
 * Every place of a file that names an image: a field `image` of whatever object, the entries `images` of a
 * Kustomization (Flux' own too), and `image: { repository, tag }` as Helm's values have it.
 */
export function findImagePlaces(file: YamlText): readonly ImagePlace[] {
  const found = file.documents.flatMap((document) => new Finder(file, document).places());
  const broken = file.documents.find(({ errors }) => errors.length > 0);
  if (broken === undefined || found.length > 0) return found;
  return roughPlaces(file, documentRule(file, broken));
}

class Finder {
  readonly #file: YamlText;
  readonly #document: Document.Parsed;
  readonly #rule: PlaceRule | undefined;
  readonly #aliased: ReadonlySet<string>;
  readonly #object: Pick<ImagePlace, "object">;

  constructor(file: YamlText, document: Document.Parsed) {
    this.#file = file;
    this.#document = document;
    this.#rule = documentRule(file, document);
    this.#aliased = aliasedAnchors(document);
    this.#object = objectOf(document);
  }

  places(): readonly ImagePlace[] {
    const found: ImagePlace[] = [];
    visit(this.#document, {
      Pair: (_key, pair, ancestors) => {
        const key = isScalar(pair.key) ? String(pair.key.value) : "";
        const around = this.#around([...ancestors, pair]);
        if (/^(?:.*I|i)mage$/.test(key)) found.push(...this.#atImage(pair, around));
        else if (key === "images") found.push(...this.#atImages(pair, around));
      },
    });
    return found;
  }

  /** Returns why nothing below these nodes may be edited. For example, an edit below an anchor changes its aliases too. */
  #around(ancestors: readonly unknown[]): PlaceRule | undefined {
    const shared = ancestors.some((node) =>
      this.#aliased.has(anchorOf(isPair(node) ? node.value : node) ?? ""),
    );
    return this.#rule ?? (shared ? "anchor" : undefined);
  }

  #atImage(pair: Pair, around: PlaceRule | undefined): ImagePlace[] {
    const value = valueOf(this.#document, pair.value);
    const rule = around ?? (isAlias(pair.value) ? "alias" : undefined);
    if (isMap(value)) return this.#atValues(value, rule);
    if (!isScalar(value) || !isImageKey(pair)) return [];
    const text = scalarSource(value);
    if (text === undefined || text === "") return [];
    return [this.#place("field", pair, { ...splitReference(text), scalars: [["reference", value]], rule })];
  }

  #atImages(pair: Pair, around: PlaceRule | undefined): ImagePlace[] {
    const list = valueOf(this.#document, pair.value);
    if (!isSeq(list)) return [];
    return list.items.flatMap((item) => {
      const entry = valueOf(this.#document, item);
      if (!isMap(entry)) return [];
      const name = this.#text(entry, "newName") ?? this.#text(entry, "name");
      const rule = around ?? (isAlias(item) ? "alias" : undefined);
      if (name === undefined) return [];
      const selects = this.#text(entry, "name");
      return this.#tagged("kustomize", entry, { name, rule }).map((place) =>
        selects === undefined ? place : { ...place, selects },
      );
    });
  }

  #atValues(map: YAMLMap, rule: PlaceRule | undefined): ImagePlace[] {
    const repository = this.#text(map, "repository");
    if (repository === undefined) return [];
    const registry = this.#text(map, "registry");
    const name = registry === undefined || registry === "" ? repository : `${registry}/${repository}`;
    return this.#tagged("values", map, { name, rule });
  }

  /** A place with separate fields for tag and digest, as in Helm's values. One with neither is ignored. */
  #tagged(
    kind: "kustomize" | "values",
    map: YAMLMap,
    { name, rule }: Pick<ScalarPlace, "name" | "rule">,
  ): ImagePlace[] {
    const [tagPair, digestPair] = [
      pairOf(map, kind === "kustomize" ? "newTag" : "tag"),
      pairOf(map, "digest"),
    ];
    const [tag, digest] = [this.#scalar(tagPair), this.#scalar(digestPair)];
    const first = tag === undefined ? digestPair : tagPair;
    if (first === undefined || (tag === undefined && digest === undefined)) return [];
    const aliased = isAlias(tagPair?.value) || isAlias(digestPair?.value) ? ("alias" as const) : undefined;
    return [
      this.#place(kind, first, {
        name,
        ...shownParts(tag, digest),
        scalars: [
          ...(tag === undefined ? [] : [[digest === undefined ? "tag-and-digest" : "tag", tag] as const]),
          ...(digest === undefined ? [] : [["digest", digest] as const]),
        ],
        rule: rule ?? aliased,
      }),
    ];
  }

  #place(kind: ImagePlace["kind"], pair: Pair, seen: ScalarPlace): ImagePlace {
    const { scalars, rule, ...parts } = seen;
    const spans = scalars.map(([holds, scalar]) => spanOf(this.#file.text, holds, scalar));
    const found = rule ?? scalars.map(([, scalar]) => scalarRule(scalar)).find((one) => one !== undefined);
    const template = [parts.name, parts.tag, parts.digest].some(
      (part) => part !== undefined && TEMPLATE.test(part),
    );
    const why =
      found ?? (template ? "template" : undefined) ?? (spans.includes(undefined) ? "multi-line" : undefined);
    const start = isScalar(pair.key) ? (pair.key.range?.[0] ?? 0) : 0;
    return {
      file: this.#file.path,
      line: this.#file.lines.linePos(start).line,
      kind,
      ...parts,
      ...this.#object,
      ...policyOf(this.#file.text, spans),
      spans: spans.filter((span) => span !== undefined),
      ...(why === undefined ? {} : { rule: why }),
    };
  }

  #text(map: YAMLMap, key: string): string | undefined {
    const scalar = this.#scalar(pairOf(map, key));
    return scalar === undefined ? undefined : scalarSource(scalar);
  }

  /** Returns the value of a pair if it is a scalar. An empty value, as in `tag:`, has no text to replace. */
  #scalar(pair: Pair | undefined): Scalar | undefined {
    const value = valueOf(this.#document, pair?.value);
    return isScalar(value) && value.value !== null ? value : undefined;
  }
}

/** A tag alone carries the digest behind it: a key more would be more than a scalar's bytes. */
function shownParts(tag: Scalar | undefined, digest: Scalar | undefined): Pick<ImagePlace, "tag" | "digest"> {
  const tagText = tag === undefined ? "" : (scalarSource(tag) ?? "");
  const digestText = digest === undefined ? "" : (scalarSource(digest) ?? "");
  if (digest === undefined) {
    const { name: _none, ...parts } = splitReference(`x:${tagText}`);
    return parts;
  }
  return {
    ...(tagText === "" ? {} : { tag: tagText }),
    ...(digestText === "" ? {} : { digest: digestText }),
  };
}

interface ScalarPlace extends ReferenceParts {
  readonly scalars: readonly (readonly [Span["holds"], Scalar])[];
  readonly rule: PlaceRule | undefined;
}

/** Template syntax of Helm, Jinja, Flux and ERB. The cluster gets another value than the file has. */
const TEMPLATE = /\{\{|\$\{|\$\(|\{%|<%/;

function isImageKey({ key }: Pair): boolean {
  return isScalar(key) && key.value === "image";
}

function pairOf(map: YAMLMap, wanted: string): Pair | undefined {
  return map.items.find(({ key }) => isScalar(key) && key.value === wanted);
}

/** As its author wrote it: 1234567 and 12e4 are tags here, not numbers. */
function scalarSource({ value, source }: Scalar): string | undefined {
  if (typeof value === "string") return value.trimEnd();
  return value === null ? undefined : source;
}

function scalarRule({ anchor, tag }: Scalar): PlaceRule | undefined {
  if (anchor !== undefined) return "anchor";
  return tag === undefined || tag === "tag:yaml.org,2002:str" ? undefined : "tagged";
}

/** Undefined: the scalar goes over more than one line. */
function spanOf(text: string, holds: Span["holds"], { type, range }: Scalar): Span | undefined {
  const [start, end] = range ?? [0, 0];
  if (type === "QUOTE_DOUBLE" || type === "QUOTE_SINGLE") return { holds, start: start + 1, end: end - 1 };
  if (type !== "BLOCK_FOLDED" && type !== "BLOCK_LITERAL") return { holds, start, end };
  const head = text.indexOf("\n", start) + 1;
  const lines = [...text.slice(head, end).matchAll(/[^\s].*[^\s]|[^\s]/g)];
  const [line] = lines;
  if (line === undefined || lines.length > 1) return undefined;
  return { holds, start: head + line.index, end: head + line.index + line[0].length };
}

/** Flux' image automation finds what it writes by a comment behind it: `# {"$imagepolicy": "flux-system:blog"}`. */
function policyOf(text: string, spans: readonly (Span | undefined)[]): Pick<ImagePlace, "policy"> {
  for (const span of spans) {
    if (span === undefined) continue;
    const end = text.indexOf("\n", span.end);
    const behind = text.slice(span.end, end < 0 ? undefined : end);
    const policy = /#.*\$imagepolicy["']?\s*:\s*["']?([^"'\s}]+)/.exec(behind)?.[1];
    if (policy !== undefined) return { policy: policy.split(":").slice(0, 2).join(":") };
  }
  return {};
}

function objectOf(document: Document.Parsed): Pick<ImagePlace, "object"> {
  const text = (...path: string[]) => {
    const value: unknown = document.errors.length > 0 ? undefined : document.getIn(path);
    return typeof value === "string" ? value : undefined;
  };
  const [kind, name, namespace] = [text("kind"), text("metadata", "name"), text("metadata", "namespace")];
  if (kind === undefined || name === undefined) return {};
  return { object: { kind, name, ...(namespace === undefined ? {} : { namespace }) } };
}

/** Finds `image:` lines in a file that is not valid YAML, only to report why castle does not edit them. */
function roughPlaces({ path, text, lines }: YamlText, rule: PlaceRule = "not-yaml"): ImagePlace[] {
  return [...text.matchAll(/\bimage:[ \t]*["']?([^\s"'#]+)/g)].map((match) => ({
    file: path,
    line: lines.linePos(match.index).line,
    kind: "field",
    ...splitReference(match[1] ?? ""),
    spans: [],
    rule,
  }));
}
