import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { isSshAddress, withScheme, sshServer } from "../../../clients/git/address.ts";
import type { GitCredentials } from "../../../clients/git/credentials.ts";
import { Repository } from "../../../clients/git/repository.ts";
import type { SecretStore } from "../../../clients/secrets/store.ts";
import type { Environment } from "../../../support/http.ts";
import { run } from "../../../support/run.ts";
import { withScratch } from "../../../support/scratch-folder.ts";
import { Secret } from "../../../support/secret.ts";
import type { CastleRun } from "../../infrastructure/castle-run.ts";
import type { PlatformEndpoints } from "../../infrastructure/infrastructure.ts";
import { readIntactRecord, readReplaceableRecord } from "../../../clients/secrets/record.ts";
import { gitCredentialsShape, type SavedCredentials } from "../../../formats/secrets/git-credentials.ts";

/** The Secret in flux-system that Flux reads the repository with. */
export const GIT_SECRET = "git-access";

/** How castle and Flux log in to the Git server. */
export interface GitAccess {
  readonly credentials: GitCredentials | undefined;
  /** The Secret's content, in the keys that Flux's GitRepository reads; undefined: Flux needs none. */
  readonly secret: Readonly<Record<string, string>> | undefined;
  /** The public key, which the repository's owner has to add. */
  readonly deployKey: string | undefined;
}

/** Credentials from the user for this run; later runs find them in the secret store. */
interface ProvidedCredentials {
  readonly token?: Secret | undefined;
  /** For Flux, which only reads. */
  readonly readToken?: Secret | undefined;
}

type AccessRun = { readonly store: Pick<SecretStore, "get"> } & Partial<Pick<CastleRun, "signal">>;

type ReadSaved = (
  store: AccessRun["store"],
  name: "gitops-credentials" | "gitops-read-token",
) => Promise<SavedCredentials | undefined>;

/** Otherwise Flux would get the token that can write, or a deploy key that the server does not know. */
const requireIntact: ReadSaved = (store, name) => {
  const variable = name === "gitops-read-token" ? "CASTLE_GIT_READ_TOKEN" : "CASTLE_GIT_TOKEN";
  return readIntactRecord(
    store,
    name,
    gitCredentialsShape,
    `. Or, for HTTPS: ${variable}=USER:TOKEN castle up`,
  );
};

/** For reading. The lock in Git is taken before `castle up` can replace an unreadable token, so it must not fail. */
const ignoreUnreadable: ReadSaved = (store, name) => readReplaceableRecord(store, name, gitCredentialsShape);

/**
 * The credentials for the repository, from the first of these sources that has them: the infrastructure's own login, a
 * token from the user, the secret store, or for an SSH address a new deploy key. New credentials are saved.
 * @throws CastleError gitops/untrusted, secrets/…
 */
export async function ensureGitAccess(
  run: Pick<CastleRun, "castle" | "store" | "signal">,
  endpoints: PlatformEndpoints,
  provided: ProvidedCredentials,
): Promise<GitAccess> {
  if (endpoints.login !== undefined) return readGitAccess(run, endpoints);
  const url = endpoints.repository.outside;
  const found =
    (await findCredentials(run, url, provided, requireIntact)) ?? (await createCredentials(run, url));
  if (found !== undefined) {
    await run.store.put({ "gitops-credentials": new Secret(JSON.stringify(found)) });
  }
  const reader = await findReader(run, url, provided, requireIntact);
  if (reader !== undefined) await run.store.put({ "gitops-read-token": new Secret(JSON.stringify(reader)) });
  return combineAccess(found, reader, endpoints.repository.authority);
}

/** Checks the entries that `ensureGitAccess` would read. @throws CastleError secrets/unreadable */
export async function assertGitRecordsIntact(
  store: AccessRun["store"],
  { token, readToken }: ProvidedCredentials,
): Promise<void> {
  if (token === undefined) await requireIntact(store, "gitops-credentials");
  if (readToken === undefined) await requireIntact(store, "gitops-read-token");
}

/** The store's entries for the given tokens, or for a new deploy key. Nothing is saved. */
export async function createGitEntries(
  run: Pick<CastleRun, "castle" | "store" | "signal">,
  url: string,
  provided: ProvidedCredentials,
): Promise<Readonly<Record<string, string>>> {
  const reader = await findReader(run, url, provided, requireIntact);
  const writer =
    (await createCredentials(run, url)) ?? (await findCredentials(run, url, provided, requireIntact));
  return {
    ...(writer && { "gitops-credentials": JSON.stringify(writer) }),
    ...(reader && { "gitops-read-token": JSON.stringify(reader) }),
  };
}

/** @throws CastleError command/usage */
async function findReader(
  { store }: AccessRun,
  url: string,
  { readToken }: ProvidedCredentials,
  read = ignoreUnreadable,
): Promise<SavedCredentials | undefined> {
  if (readToken === undefined) {
    const saved = await read(store, "gitops-read-token");
    return saved?.address === credentialScope(url) ? saved : undefined;
  }
  if (url.startsWith("https://")) return parseToken(url, readToken.reveal());
  throw new CastleError("command/usage", {
    message: "CASTLE_GIT_READ_TOKEN is set, but gitops.repository is not an HTTPS address",
    hint: "use the repository's HTTPS address, or unset CASTLE_GIT_READ_TOKEN",
  });
}

/** The credentials that can write stay out of the cluster if there are others. */
function combineAccess(
  writer: SavedCredentials | undefined,
  reader: SavedCredentials | undefined,
  authority?: string,
): GitAccess {
  return { ...toGitAccess(writer, authority), secret: toGitAccess(reader ?? writer, authority).secret };
}

/** The same without creating or saving anything. */
export async function readGitAccess(
  run: AccessRun,
  { login, repository }: PlatformEndpoints,
  provided: ProvidedCredentials = {},
): Promise<GitAccess> {
  if (login !== undefined) {
    const { username, token } = login;
    return toGitAccess({ kind: "password", address: "", username, password: token.reveal() });
  }
  const { outside, authority } = repository;
  return combineAccess(
    await findCredentials(run, outside, provided),
    await findReader(run, outside, provided),
    authority,
  );
}

async function findCredentials(
  { store, signal }: AccessRun,
  url: string,
  { token }: ProvidedCredentials,
  read = ignoreUnreadable,
): Promise<SavedCredentials | undefined> {
  if (token !== undefined && url.startsWith("https://")) return parseToken(url, token.reveal());
  const saved = await read(store, "gitops-credentials");
  if (saved?.address !== credentialScope(url)) return undefined;
  if (saved.kind === "password") return saved;
  // The server's host key may have changed: the user's known hosts take precedence over the saved ones.
  return { ...saved, knownHosts: (await readKnownHostKeys(url, signal)) ?? saved.knownHosts };
}

async function createCredentials(
  { castle, signal }: Pick<CastleRun, "castle" | "signal">,
  url: string,
): Promise<SavedCredentials | undefined> {
  if (!isSshAddress(url)) return undefined;
  return { ...(await createDeployKey(url, castle.name, signal)), address: credentialScope(url) };
}

/** The scope of credentials: a token is valid for one server, a deploy key for one repository. */
function credentialScope(url: string): string {
  return isSshAddress(url) ? withScheme(url) : (/^https?:\/\/[^/]+/.exec(url)?.[0] ?? url);
}

/** USER:TOKEN, or a token alone. Then servers accept any user name, and "git" is the documented one. */
function parseToken(url: string, token: string): SavedCredentials {
  const colon = token.indexOf(":");
  const [username, password] = colon < 0 ? ["git", token] : [token.slice(0, colon), token.slice(colon + 1)];
  return { kind: "password", address: credentialScope(url), username, password };
}

/** @param authority PEM of the HTTPS server's certificate authority, if it is not a public one */
function toGitAccess(saved: SavedCredentials | undefined, authority?: string): GitAccess {
  const trusted = authority === undefined ? {} : { "ca.crt": authority };
  switch (saved?.kind) {
    case undefined:
      return authority === undefined
        ? { credentials: undefined, secret: undefined, deployKey: undefined }
        : { credentials: { kind: "authority", authority }, secret: trusted, deployKey: undefined };
    case "password": {
      const { username, password } = saved;
      return {
        credentials: { kind: "password", username, password: new Secret(password), authority },
        secret: { username, password, ...trusted },
        deployKey: undefined,
      };
    }
    case "deploy-key": {
      const { privateKey, publicKey, knownHosts } = saved;
      return {
        credentials: { kind: "deploy-key", privateKey: new Secret(privateKey), knownHosts },
        secret: { identity: privateKey, "identity.pub": publicKey, known_hosts: knownHosts },
        deployKey: publicKey,
      };
    }
    default:
      return saved satisfies never;
  }
}

/** Opens the cluster's repository through a local copy in its home. */
export function openRepository(
  {
    castle,
    home,
    signal,
    branch,
  }: Pick<CastleRun, "castle" | "home" | "signal"> & { readonly branch?: string },
  environment: Environment,
  endpoints: PlatformEndpoints,
  { credentials }: GitAccess,
): Promise<Repository> {
  return Repository.open({
    url: endpoints.repository.outside,
    branch: branch ?? castle.gitops?.branch ?? "main",
    folder: home.gitops,
    environment,
    author: { name: "castle", email: `castle@${castle.name}.lan` },
    credentials,
    signal,
  });
}

export type DeployKey = Omit<Extract<SavedCredentials, { kind: "deploy-key" }>, "address">;

/**
 * Creates a key for one repository. The server's host key is taken from the user's known hosts: one that comes over the
 * same network as the server's answer would prove nothing.
 * @throws CastleError gitops/untrusted, command/missing
 */
export async function createDeployKey(url: string, castle: string, signal?: AbortSignal): Promise<DeployKey> {
  const knownHosts = await requireHostKeys(url, signal);
  return withScratch("key", async (folder) => {
    const file = join(folder, "key");
    const args = ["-q", "-t", "ed25519", "-N", "", "-C", `castle ${castle}`, "-f", file];
    await run("ssh-keygen", args, { signal });
    const [privateKey, publicKey] = await Promise.all([
      readFile(file, "utf8"),
      readFile(`${file}.pub`, "utf8"),
    ]);
    return { kind: "deploy-key", privateKey, publicKey: publicKey.trim(), knownHosts };
  });
}

async function requireHostKeys(url: string, signal: AbortSignal | undefined): Promise<string> {
  const known = await readKnownHostKeys(url, signal);
  if (known !== undefined) return known;
  const { host, port } = sshServer(url);
  const ask = `ssh-keyscan ${port === undefined ? "" : `-p ${port} `}${host}`;
  throw new CastleError("gitops/untrusted", {
    message: `The SSH host key of ${knownHostsEntry(url)} is not in your known hosts, so castle cannot verify the Git server`,
    hint: `compare the output of ${ask} with the server's published host keys, then: ${ask} >> ~/.ssh/known_hosts`,
    details: { host: knownHostsEntry(url) },
  });
}

/** The host keys of the repository's server that this user trusts, as lines of a known_hosts file; undefined: none. */
export async function readKnownHostKeys(url: string, signal?: AbortSignal): Promise<string | undefined> {
  const entry = knownHostsEntry(url);
  const { stdout } = await run("ssh-keygen", ["-F", entry], { accept: [1, 255], signal });
  return parseHostKeys(stdout, entry);
}

/**
 * Returns equal text for equal keys. The original lines may differ, because names can be hashed with a random salt or
 * share a line.
 */
export function parseHostKeys(found: string, entry: string): string | undefined {
  const lines = found.split("\n").flatMap((line) => {
    const {
      mark = "",
      type,
      key,
    } = /^(?<mark>@\S+\s+)?(?![#@])\S+\s+(?<type>\S+)\s+(?<key>\S+)/.exec(line)?.groups ?? {};
    return key === undefined ? [] : [`${mark}${entry} ${type} ${key}`];
  });
  return lines.length === 0 ? undefined : `${[...new Set(lines)].toSorted().join("\n")}\n`;
}

/** The server's name in a known_hosts file. */
function knownHostsEntry(url: string): string {
  const { host, port } = sshServer(url);
  return port === undefined ? host : `[${host}]:${port}`;
}
