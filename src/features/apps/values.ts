import { createReadStream } from "node:fs";
import { buffer } from "node:stream/consumers";
import { type Document, isMap, isPair, isScalar, isSeq, parseDocument, type Scalar, visit } from "yaml";
import { CastleError } from "../../support/errors/castle-error.ts";
import { decodeText } from "../../support/decode-text.ts";
import { findDuplicates, resolveAliases } from "../../spec/document.ts";

/** Helm stores a release in a Secret, which holds 1 MiB. */
const MAX_BYTES = 1024 * 1024;

/**
 * Reads a chart's values. They stay text, so that comments and the spelling of each value are kept.
 * @throws CastleError app/values, app/plain-secret
 */
export async function readValues(file: string, allowPlainSecrets: boolean): Promise<string> {
  const invalid = (why: string, hint = "correct the file, and run the command again") =>
    new CastleError("app/values", { message: `The values file ${file} ${why}`, hint });
  const bytes = await buffer(createReadStream(file, { end: MAX_BYTES })).catch(
    (error: NodeJS.ErrnoException) => {
      throw invalid(`cannot be read: ${error.code}`, "check the path after --values");
    },
  );
  if (bytes.length > MAX_BYTES) throw invalid("is larger than 1 MiB");
  const text = decodeText(bytes).replace(/\r\n?/g, "\n");
  if (/\uFFFD|[^\P{Cc}\t\n]/u.test(text)) throw invalid("is not UTF-8 or UTF-16 text");
  const document = parseDocument(text.replace(/\n---\s*$/, "\n"), { uniqueKeys: false });
  const [error] = document.errors;
  if (error !== undefined) {
    // The parser's own message quotes the line, which may contain a password.
    throw invalid(
      `is not valid YAML at line ${error.linePos?.[0].line}: ${error.code.toLowerCase().replaceAll("_", " ")}`,
    );
  }
  const [duplicate] = findDuplicates(document);
  if (duplicate !== undefined)
    throw invalid(
      `is not valid YAML at line ${text.slice(0, duplicate.again).split("\n").length}: duplicate key`,
    );
  const { contents } = document;
  const isEmpty = contents === null || (isScalar(contents) && contents.value === null);
  if (!isEmpty && !isMap(contents)) throw invalid("is not a mapping of keys to values");
  const hint = "push them as a Secret that is encrypted with SOPS (docs/tasks/apps.md)";
  if (document.hasIn(["sops", "mac"])) throw invalid("is encrypted, and Flux decrypts only Secrets", hint);
  const keys = [...findSecrets(document).values()];
  if (keys.length > 0 && !allowPlainSecrets) {
    throw new CastleError("app/plain-secret", {
      message: `${file} seems to contain secrets, which would be readable in Git: ${keys.join(", ")}`,
      hint: `${hint}, or add --allow-plain-secrets`,
    });
  }
  const body = text.replace(/^(?:%.*\n|(?:---|\.\.\.)(?: +|\n|$))/gm, "");
  return isEmpty ? [...(body.match(/#.*/g) ?? []), "{}"].join("\n") : body.replace(/\n$/, "");
}

/** The YAML text without the values that look like secrets. */
export function maskSecrets(text: string): string {
  const document = parseDocument(text, { uniqueKeys: false });
  const secrets = findSecrets(document);
  for (const scalar of secrets.keys()) scalar.value = "(hidden)";
  return secrets.size === 0 ? text : document.toString({ lineWidth: 0 });
}

const SECRET_KEY =
  /(?:(?<!by)pass|passw(?:or)?d|passphrase|pwd|secret|token|(?:api|app|access|secret|private|encryption|master|license|auth|signing)[-_]?key(?:[-_]?base)?)(?:\.value)?$/i;
/** Keys whose value is the name of a Secret or of a key in it. */
const REFERENCE_KEY = /existing|(?:pull|tls|from)secret|secretKeys\./i;
const SECRET_VALUE =
  /:\/\/[^\s/:@]*:[^\s/@${]+@|PRIVATE KEY-----|AGE-SECRET-KEY-|password *[=:] *["']?\w|--(?:[\w-]*-)?(?:token|secret|api-key)=["']?\w/i;

/** Each value that looks like a secret, with the path of its key. */
function findSecrets(document: Document): ReadonlyMap<Scalar, string> {
  const found = new Map<Scalar, string>();
  const targets = resolveAliases(document);
  const check = (scalar: unknown, ancestors: readonly unknown[]) => {
    if (!isScalar(scalar) || !["string", "number"].includes(typeof scalar.value)) return;
    const value = String(scalar.value);
    const keys = ancestors.filter(isPair).map(({ key }) => String(key));
    // An environment variable: { name: DB_PASSWORD, value: … }.
    const parent = ancestors.at(-2);
    if (keys.at(-1) === "value" && isMap(parent) && parent.has("name"))
      keys.splice(-1, 1, String(parent.get("name")));
    const path = keys.join(".");
    // secrets: { db: … }, but not the settings of a Secret that a chart creates or mounts.
    const isInSecrets =
      keys.at(-2) === "secrets" &&
      !isSeq(ancestors.at(-3)) &&
      !/(?:name|path|type|mode|namespace|provider)$/i.test(path);
    const isNamed =
      (SECRET_KEY.test(path) || keys.includes("stringData") || isInSecrets) && !REFERENCE_KEY.test(path);
    const isPlaceholder = /^(?:|true|false|\$[({].*[)}]|\{\{.*\}\})$/.test(value);
    if ((isNamed && !isPlaceholder) || SECRET_VALUE.test(value)) found.set(scalar, path);
  };
  visit(document, {
    Scalar: (position, scalar, ancestors) => check(position === "key" ? undefined : scalar, ancestors),
    Alias: (_, alias, ancestors) => check(targets.get(alias), ancestors),
  });
  return found;
}
