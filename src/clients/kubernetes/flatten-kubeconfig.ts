import { readFile } from "node:fs/promises";
import { resolve } from "node:path";
import { CastleError } from "../../support/errors/castle-error.ts";
import type { Secret } from "../../support/secret.ts";
import { runExecPlugin } from "./exec-plugin.ts";
import { currentEntries, type KubeconfigEntries, buildKubeconfig } from "./kubeconfig.ts";

export interface KubeconfigLocation {
  /** The kubeconfig's folder, against which relative paths are resolved. */
  readonly folder: string;
  readonly signal: AbortSignal;
}

/** Maps each file field to its base64 counterpart, which takes precedence. */
const FILE_FIELDS = {
  "certificate-authority": "certificate-authority-data",
  "client-certificate": "client-certificate-data",
  "client-key": "client-key-data",
} as const;

/** Fields that are read here or by `readCredentials`, or that do not matter to requests. */
const KNOWN_FIELDS: Readonly<Record<keyof KubeconfigEntries, readonly string[]>> = {
  cluster: ["server", "tls-server-name", "disable-compression", "extensions"],
  user: ["token", "tokenFile", "exec", "extensions"],
};

/**
 * The current context of a kubeconfig, with its files and the output of its exec plugin inlined. The plugin runs on
 * every call.
 * @see https://kubernetes.io/docs/reference/config-api/kubeconfig.v1/
 * @throws CastleError kubernetes/kubeconfig, also for a field that castle does not know
 */
export async function flattenKubeconfig(kubeconfig: Secret, location: KubeconfigLocation): Promise<Secret> {
  const found = currentEntries(kubeconfig);
  // `readCredentials` reports what is wrong with it.
  if (found === undefined) return kubeconfig;
  assertKnownFields(found);
  const cluster = await inlineFiles(found.cluster, location);
  const { exec, tokenFile, ...user } = await inlineFiles(found.user, location);
  if (typeof tokenFile === "string" && tokenFile !== "") {
    const token = (await contentOf(tokenFile, location)).toString("utf8").trim();
    return buildKubeconfig({ cluster, user: { ...user, token } });
  }
  if (isUnset(exec) || !isUnset(user["token"])) return buildKubeconfig({ cluster, user });
  return buildKubeconfig({ cluster, user: { ...user, ...(await runExecPlugin(exec, cluster, location)) } });
}

function assertKnownFields(entries: KubeconfigEntries): void {
  const known = new Set<string>(Object.entries(FILE_FIELDS).flat());
  for (const kind of ["cluster", "user"] as const) {
    const names = Object.keys(entries[kind]).filter(
      (name) => !known.has(name) && !KNOWN_FIELDS[kind].includes(name) && !isUnset(entries[kind][name]),
    );
    if (names.length === 0) continue;
    throw new CastleError("kubernetes/kubeconfig", {
      message: `The kubeconfig's ${kind} has unsupported fields: ${names.join(", ")}`,
      hint: "point KUBECONFIG at one with a token, a client certificate or an exec plugin",
    });
  }
}

function isUnset(value: unknown): boolean {
  return value === undefined || value === null || value === "" || value === false;
}

async function inlineFiles(
  entry: Readonly<Record<string, unknown>>,
  location: KubeconfigLocation,
): Promise<Readonly<Record<string, unknown>>> {
  const inlined = { ...entry };
  for (const [field, data] of Object.entries(FILE_FIELDS)) {
    const path = entry[field];
    delete inlined[field];
    if (typeof path !== "string" || path === "" || !isUnset(entry[data])) continue;
    inlined[data] = (await contentOf(path, location)).toString("base64");
  }
  return inlined;
}

function contentOf(path: string, { folder }: KubeconfigLocation): Promise<Buffer> {
  return readFile(resolve(folder, path)).catch((cause: unknown) => {
    throw new CastleError("kubernetes/kubeconfig", {
      message: `The kubeconfig refers to ${path}, which cannot be read in ${folder}`,
      hint: "kubectl config view --minify --flatten --raw writes a kubeconfig that needs no other file",
      cause,
    });
  });
}
