import { readFile, stat } from "node:fs/promises";
import { dirname, resolve } from "node:path";
import { CastleError } from "../../support/errors/castle-error.ts";
import { readGivenKeys, readSopsKeys } from "../../clients/secrets/own-keys.ts";
import { decryptSopsFile, detectSopsFormat } from "../../clients/secrets/sops-file.ts";
import type { SecretStore } from "../../clients/secrets/store.ts";
import type { Castle } from "../../spec/castle.ts";
import { type ParsedSpec, parseSpec } from "../../spec/parse.ts";
import { NOT_READ, type ReferencedFile, type SpecFiles, type UnreadableFile } from "../../spec/references.ts";
import { listTemplates, parsePlaceholder, provideLiterals, toValueFile } from "../../spec/values.ts";
import { decodeText } from "../../support/decode-text.ts";
import { Secret } from "../../support/secret.ts";
import type { HostContext } from "../context/context.ts";
import { listLocked } from "../../spec/locked-files.ts";
import { MIB } from "../../support/units.ts";

const MAX_FILE_MIB = 8;
const MAX_TOTAL_MIB = 24;

/** What a backup adds to the files on disk. */
export interface FileFallback {
  /** Its castle.yaml. */
  readonly spec: string;
  /** The content of a file that does not exist. */
  readonly read: (name: string) => Uint8Array | undefined;
  readonly keys: readonly Secret[];
  /** For values that the secret store lacks. */
  readonly secrets: ReadonlyMap<string, Secret>;
}

/** Parses a spec with its files and values. What cannot be decrypted or found stays locked; with "skip", everything does. */
export async function parseWithFiles(
  context: HostContext,
  { file, text }: { readonly file: string; readonly text: string },
  fallback?: FileFallback | "skip",
): Promise<ParsedSpec> {
  if (fallback === "skip") return parseWithoutFiles(text, file);
  const path = resolve(context.cwd, file);
  const folder = dirname(path);
  const files = new Map<string, ReferencedFile | UnreadableFile>();
  let total = 0;
  let store: SecretStore | undefined;
  const parse = async (keys: readonly Secret[]): Promise<ParsedSpec> => {
    const parsed = parseSpec(text, file, files);
    if (!("problems" in parsed) || parsed.unread.length === 0) return parsed;
    for (const name of parsed.unread) {
      const value = await openValue(context, name, store, fallback?.secrets);
      if (value !== undefined) {
        files.set(name, value);
        continue;
      }
      const read = await readBytes(resolve(folder, name), fallback?.read(name), total);
      total += "problem" in read ? 0 : read.length;
      files.set(name, "problem" in read ? read : await openFile(context, read, keys));
    }
    // A patch file may name further files.
    return parse(keys);
  };
  const parsed = await parse(fallback?.keys ?? []);
  if ("problems" in parsed) return parsed;
  const locked = listLocked(parsed.castle, { withAlerts: true });
  const hasTemplates = listTemplates(parsed.castle).length > 0;
  if (locked.length === 0 && !hasTemplates) return parsed;
  // Only the parsed spec says where the secret store is. Without the store, the files stay locked.
  const { openSecretStore } = await import("../secrets/secret-store.ts");
  const castleContext = { ...context, castle: parsed.castle, path, text, folder };
  store = openSecretStore(castleContext);
  if (hasTemplates) {
    const { findLiterals } = await import("./literal-placeholders.ts");
    const literals = await findLiterals(castleContext, store, fallback);
    if (literals !== undefined) files.set(...provideLiterals(literals));
  }
  const lockedFiles = locked.filter(({ name }) => parsePlaceholder(name) === undefined);
  const keys = lockedFiles.length === 0 ? [] : await readSopsKeys(store).catch(() => []);
  for (const name of files.keys()) if (parsePlaceholder(name) !== undefined) files.delete(name);
  for (const { name, bytes } of keys.length === 0 ? [] : lockedFiles)
    files.set(name, await openFile(context, bytes, keys));
  return parse(keys);
}

/**
 * The value of a placeholder: from the environment, the store, or a backup, in this order.
 * @param store undefined while it is not known
 * @returns undefined for the name of a file
 */
async function openValue(
  { env }: HostContext,
  placeholder: string,
  store: SecretStore | undefined,
  backup: FileFallback["secrets"] | undefined,
): Promise<ReferencedFile | undefined> {
  const { name, isVariable } = parsePlaceholder(placeholder) ?? {};
  if (name === undefined) return undefined;
  const given = isVariable && Object.hasOwn(env, name) ? (env[name] ?? "") : "";
  if (given !== "")
    return {
      ...toValueFile(new Secret(given)),
      isFromEnvironment: true,
      backedUp: backup?.get(`value-${name}`),
    };
  const unknown = toValueFile(new Secret(""));
  if (store === undefined) return { ...unknown, locked: NOT_READ };
  const stored = await store.get(`value-${name}`).catch((error: unknown) => {
    if (error instanceof CastleError) return error;
    throw error;
  });
  const value = stored instanceof Secret ? stored : backup?.get(`value-${name}`);
  if (value !== undefined) return toValueFile(value);
  if (stored instanceof CastleError) {
    const problem = `cannot be read from the secret store: ${stored.message}`;
    return { ...unknown, locked: { problem, hint: stored.hint ?? "castle secrets list" } };
  }
  const problem = `has no value in ${isVariable ? "the environment or " : ""}the secret store`;
  const hint = `${isVariable ? `export ${name}=…, or ` : ""}run castle secrets set ${name} < FILE; to keep the text as it is, write $${placeholder}`;
  return { ...unknown, locked: { problem, hint, isMissing: true } };
}

export function parseWithoutFiles(text: string, file: string, files: SpecFiles = new Map()): ParsedSpec {
  const parsed = parseSpec(text, file, files);
  if (!("problems" in parsed) || parsed.unread.length === 0) return parsed;
  const skipped = { bytes: new Uint8Array(), text: new Secret(""), encrypted: false, locked: NOT_READ };
  return parseWithoutFiles(
    text,
    file,
    new Map<string, ReferencedFile | UnreadableFile>([
      ...files,
      ...parsed.unread.map((name) => [name, skipped] as const),
    ]),
  );
}

async function readBytes(
  path: string,
  fallback: Uint8Array | undefined,
  total: number,
): Promise<Uint8Array | UnreadableFile> {
  try {
    const status = await stat(path);
    if (!status.isFile()) return { problem: "is not a file", hint: "list each file as a separate entry" };
    if (status.size <= MAX_FILE_MIB * MIB && total + status.size <= MAX_TOTAL_MIB * MIB)
      return await readFile(path);
    return {
      problem: `is too large: the limits are ${MAX_FILE_MIB} MiB per file and ${MAX_TOTAL_MIB} MiB in total`,
      hint: "let Flux apply large manifests",
    };
  } catch (error) {
    const code = error instanceof Error && "code" in error ? String(error.code) : "unknown cause";
    if (code !== "ENOENT")
      return { problem: `cannot be read (${code})`, hint: `check the permissions of ${path}` };
    const hint = `paths are relative to the configuration file; castle looked for ${path}`;
    return fallback ?? { problem: "does not exist", hint };
  }
}

/** Cached by ciphertext. The dashboard rereads the spec often, and a hardware key may require a touch each time. */
const decrypted = new WeakMap<HostContext["env"], Map<string, Secret>>();

async function openFile(
  context: HostContext,
  bytes: Uint8Array,
  keys: readonly Secret[],
): Promise<ReferencedFile | UnreadableFile> {
  const text = normalize(decodeText(bytes));
  if (/^[^#\n]*\uFFFD/m.test(text) || text.includes("\0")) {
    return { problem: "is neither UTF-8 nor UTF-16 text", hint: "save it as UTF-8" };
  }
  if (detectSopsFormat(text) === undefined) {
    return /[:-] "?ENC\[AES256_GCM,/.test(text) && !/\bsops"?:/.test(text)
      ? {
          problem: "has encrypted values without their sops section",
          hint: "use the whole file that sops wrote",
        }
      : { bytes, text: new Secret(text), encrypted: false };
  }
  const known = decrypted.get(context.env) ?? new Map<string, Secret>();
  const plain =
    known.get(text) ?? (await decryptSopsFile(context, text, [...keys, ...(await readLocalKeys(context))]));
  if (!(plain instanceof Secret)) return { bytes, text: new Secret(""), encrypted: true, locked: plain };
  decrypted.set(context.env, known.set(text, plain));
  return { bytes, text: new Secret(normalize(plain.reveal())), encrypted: true };
}

function normalize(text: string): string {
  return text.replace(/^\uFEFF/, "").replaceAll(/\r\n?/g, "\n");
}

/** CASTLE_SOPS_AGE_KEY, and castle's identity if this machine has one. */
async function readLocalKeys(context: HostContext): Promise<readonly Secret[]> {
  const { loadUserIdentity } = await import("../secrets/secret-store.ts");
  const identity = await loadUserIdentity(context, "a patch").catch(() => []);
  return [identity, await readGivenKeys(context)].flat();
}

/** SOPS leaves keys readable. These are the ones that src/spec/patch-facts.ts reads. */
const FACT_KEY = /\b(?:cni|proxy|coreDNS|dnsDomain|allowSchedulingOn\w+|patch|enabled)"?:/;

/** Commands work without locked files, but may then expect the wrong pods. */
export function warnAboutLockedFacts({ report }: HostContext, castle: Castle): void {
  for (const { bytes, message, hint } of listLocked(castle)) {
    if (!FACT_KEY.test(decodeText(bytes))) continue;
    const effect = "Its settings for the pod network and for pods on control planes are ignored";
    report({ type: "warning", message: `${message}. ${effect}`, hint });
  }
}
