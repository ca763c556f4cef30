import { type Document, isMap, isPair, isScalar, LineCounter, parseAllDocuments, visit } from "yaml";
import {
  explainYamlError,
  findBrokenAlias,
  findDuplicates,
  MARKDOWN_FENCE,
  offsetOf,
  type Place,
  toPlace,
} from "./document.ts";
import type { ProblemText } from "./draft.ts";
import type { Path } from "./problem.ts";
import { findStrayCharacter } from "./stray-characters.ts";

export interface YamlDocument {
  readonly value: unknown;
  /** Where the key at this path is written, or its nearest ancestor. */
  readonly place: (path: Path) => Place;
}

type Reader = "talos" | "kubernetes";
type Problem = ProblemText & { readonly offset: number };

export const PLACEHOLDER_HINT = `castle fills in only "\${NAME}" and "\${secret:NAME}" in strings: add quotes, write the value, or render the file first`;

/** The documents of a text without the empty ones, or its first problem. A problem quotes no value: it may be a secret. */
export function readYamlDocuments(
  text: string,
  reader: Reader,
): { readonly documents: readonly YamlDocument[] } | (Place & ProblemText) {
  const lineCounter = new LineCounter();
  const at = (offset: number) => toPlace(lineCounter, offset);
  const documents: YamlDocument[] = [];
  for (const document of parseAllDocuments(text, {
    lineCounter,
    prettyErrors: false,
    merge: true,
    uniqueKeys: false,
  })) {
    const problem = findProblem(document, text, reader);
    if (problem !== undefined) return { ...problem, ...at(problem.offset) };
    const place = (path: Path) => at(offsetOf(document, path, "key"));
    correctScalars(document, reader);
    try {
      const value: unknown = document.toJS({ maxAliasCount: 1000 });
      if (value !== null) documents.push({ value, place });
    } catch {
      return {
        ...place([]),
        message: "the document has too many aliases, or merges (<<) a value that is not a mapping",
      };
    }
  }
  return { documents };
}

function findProblem(document: Document, text: string, reader: Reader): Problem | undefined {
  const error = document.errors[0] ?? document.warnings.find(({ code }) => code === "TAG_RESOLVE_FAILED");
  const again = error === undefined ? findDuplicates(document)[0]?.again : undefined;
  const offset =
    error?.pos[0] ??
    again ??
    findMappingAsKey(document) ??
    (reader === "talos" ? findStrayKey(document) : undefined);
  if (offset === undefined) {
    const alias = findBrokenAlias(document);
    const hint = "put quotes around a value that begins with *";
    return alias && { offset: alias.offset, message: "this alias has no anchor before it", hint };
  }
  const [line = ""] = text.slice(text.lastIndexOf("\n", offset) + 1).split("\n", 1);
  const placeholder = findPlaceholder(line);
  if (placeholder !== undefined) {
    return { offset, message: `${placeholder} is a template placeholder`, hint: PLACEHOLDER_HINT };
  }
  const stray = findStrayCharacter(line);
  if (stray !== undefined) return { offset, message: `this line has ${stray.name}`, hint: stray.hint };
  if (line.startsWith("```")) return { offset, ...MARKDOWN_FENCE };
  const code = error?.code ?? (again === undefined ? "NON_STRING_KEY" : "DUPLICATE_KEY");
  const { description = code.toLowerCase().replaceAll("_", " "), hint } = explainYamlError(code);
  return { offset, message: `the YAML cannot be read: ${description}`, ...(hint && { hint }) };
}

/** YAML reads {{ name }} as a mapping whose key is a mapping. */
function findMappingAsKey(document: Document): number | undefined {
  let offset: number | undefined;
  visit(document, {
    Pair(_, { key }) {
      if (isMap(key)) offset ??= key.range?.[0];
    },
  });
  return offset;
}

/** With a no-break space before a key or after its colon, the YAML is valid but means something else. */
function findStrayKey(document: Document): number | undefined {
  let offset: number | undefined;
  visit(document, {
    Scalar(position, { type, source = "", range }) {
      const key = position === "key" ? source : /^\W?[\w./-]+:[^ ]|^-[^ ]/.exec(source)?.[0];
      if (type === "PLAIN" && findStrayCharacter(key ?? "") !== undefined) offset ??= range?.[0];
    },
  });
  return offset;
}

/** Of envsubst, Terraform, Go templates or Jinja. Only a plain name is quoted: a default value may be a secret. */
export function findPlaceholder(text: string): string | undefined {
  const named = /\$\{[\w.]{1,60}\}|\{\{-? ?[\w.]{1,60} ?-?\}\}/.exec(text)?.[0];
  return named ?? /\$\{|\{\{|\{%|%\{/.exec(text)?.[0].concat("…");
}

/** Talos passes what is below these keys to Kubernetes, without knowing its types. */
const UNTYPED_KEY = /^(?:extraConfig|config|configuration|pods?|auditPolicy|credentialProviderConfig)$/;
const TEXT_MAP_KEY = /(?:labels|annotations|taints|args|env|variables|sysctls|sysfs|params)$/i;
const BITS_KEY = /(?:permissions|mode|mark|mask|xor|^value)$/i;

/**
 * Go's YAML differs from YAML 1.2: 0644 is octal, and a text field gets 1.10 as it is written. For Kubernetes and Helm,
 * yes, no, on and off are booleans too.
 */
function correctScalars(document: Document, reader: Reader): void {
  visit(document, {
    Scalar(position, scalar, ancestors) {
      const { value, source = "", type, tag } = scalar;
      // talhelper passes patches through envsubst, so its users double the dollar sign.
      if (reader === "talos" && position === "key" && value === "$$patch") scalar.value = "$patch";
      if (type !== "PLAIN" || tag !== undefined || value === null || position === "key") return;
      if (reader === "kubernetes" && /^(?:y|yes|on|n|no|off)$/i.test(source)) {
        scalar.value = /^(?:y|on)/i.test(source);
      }
      if (typeof value === "string" || JSON.stringify(value) === source) return;
      const keys = ancestors.filter(isPair).map(({ key }) => (isScalar(key) ? (key.source ?? "") : ""));
      if (reader === "talos" && isTextField(keys, value, source)) scalar.value = source;
      else if (/^0[0-7]+$/.test(source)) scalar.value = Number.parseInt(source, 8);
    },
  });
}

function isTextField(keys: readonly string[], value: unknown, source: string): boolean {
  if (TEXT_MAP_KEY.test(keys.at(-2) ?? "")) return true;
  if (typeof value === "boolean" || keys.some((key) => UNTYPED_KEY.test(key)))
    return /password|username/.test(keys.at(-1) ?? "");
  return !(BITS_KEY.test(keys.at(-1) ?? "") && /^0\w+$/.test(source));
}
