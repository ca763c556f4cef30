import { readFile } from "node:fs/promises";
import { homedir } from "node:os";
import { join } from "node:path";
import { readIntactRecord } from "../../../clients/secrets/record.ts";
import type { SecretStore } from "../../../clients/secrets/store.ts";
import { ignoreFailure } from "../../../support/errors/failure.ts";
import { run } from "../../../support/run.ts";
import { Secret } from "../../../support/secret.ts";
import type { SftpAddress } from "../../../clients/storage/sftp/address.ts";
import {
  findAgentKey,
  formatAuthorizedKey,
  generateKey,
  type SftpLogin,
} from "../../../clients/storage/sftp/connection.ts";
import { createSftpStorage } from "../../../clients/storage/sftp/sftp.ts";
import { type SftpAccess, type SshKeys, sshKeysShape } from "../../../formats/secrets/backup-access.ts";
import type { CastleContext, HostContext } from "../../context/context.ts";

const locateSshFile = ({ env }: HostContext, name: string) => join(env["HOME"] || homedir(), ".ssh", name);

/** castle's `own` keys, if this machine has them, and the user's. A restore may have only those. */
export async function readSftpLogin(
  context: HostContext,
  address: SftpAddress,
  own: Partial<SshKeys> | undefined,
): Promise<SftpLogin> {
  const { privateKey, hostKeys } = own ?? {};
  return {
    privateKey: privateKey === undefined ? undefined : new Secret(privateKey),
    user: await readUserKeys(context),
    hostKeys: await listTrusted(context, address, hostKeys?.[address.server]),
  };
}

export async function readUserKeys(context: HostContext): Promise<NonNullable<SftpLogin["user"]>> {
  const files = ["id_ed25519", "id_ecdsa", "id_rsa"].map((name) => locateSshFile(context, name));
  const keys = await Promise.all(files.map((file) => readFile(file, "utf8").catch(() => [])));
  return {
    keys: keys.flat().map((key) => new Secret(key)),
    agent: context.env["SSH_AUTH_SOCK"] || undefined,
  };
}

/** The line for authorized_keys of the first of the user's keys that castle can log in with. */
export async function findPublicKey(context: HostContext): Promise<string | undefined> {
  const { keys, agent } = await readUserKeys(context);
  const line = keys.map(formatAuthorizedKey).find((one) => one !== undefined);
  return line ?? (agent === undefined ? undefined : findAgentKey(agent));
}

/** The pinned host key, and the user's known ones. A key that only the server has named would prove nothing. */
async function listTrusted(
  context: HostContext,
  { server }: SftpAddress,
  pinned?: string,
): Promise<string[]> {
  const file = locateSshFile(context, "known_hosts");
  const found = await run("ssh-keygen", ["-F", server, "-f", file]).catch(ignoreFailure);
  const lines = found?.stdout ?? (await readPlainEntries(file, server));
  const find = (pattern: RegExp) => [...lines.matchAll(pattern)].map(([, type, key]) => `${type} ${key}`);
  const revoked = find(/^@revoked\s+\S+\s+(\S+)\s+(\S+)/gm);
  return [pinned ?? [], find(/^[^#@\s]\S*\s+(\S+)\s+(\S+)/gm)].flat().filter((key) => !revoked.includes(key));
}

/** Without ssh-keygen, hashed names and patterns do not match, but the line from castle's hint does. */
async function readPlainEntries(file: string, server: string): Promise<string> {
  const lines = (await readFile(file, "utf8").catch(() => "")).split("\n");
  return lines.filter((line) => line.startsWith(`${server} `) || line.startsWith("@revoked")).join("\n");
}

/**
 * Creates castle's key on first use, pins the server's host key, and logs in with that key.
 * @param confirmed a host key whose fingerprint the user has just confirmed
 * @throws CastleError backup/place, with the line for authorized_keys if the server refuses the key
 */
export async function setUpSftp(
  context: CastleContext,
  store: Pick<SecretStore, "get" | "put">,
  address: SftpAddress,
  confirmed?: string,
): Promise<SftpAccess> {
  const { castle, signal } = context;
  const { server, endpoint } = address;
  const stored = await readIntactRecord(store, "backup-ssh", sshKeysShape);
  const privateKey = stored?.privateKey ?? generateKey(`castle-${castle.name}`).reveal();
  const pinned = stored?.hostKeys[server];
  let hostKey = pinned ?? "";
  const login = {
    privateKey: new Secret(privateKey),
    hostKeys: await listTrusted(context, address, pinned ?? confirmed),
    onHostKey: (trusted: string) => (hostKey = trusted),
  };
  const storage = createSftpStorage({ address, signal, login: () => Promise.resolve(login) });
  try {
    await storage.list();
  } finally {
    // Also after a refusal, because the user is about to authorize this key.
    const record = JSON.stringify({ privateKey, hostKeys: { ...stored?.hostKeys, [server]: hostKey } });
    if (hostKey !== (pinned ?? "")) await store.put({ "backup-ssh": new Secret(record) });
  }
  return { endpoint, privateKey, hostKeys: { [server]: hostKey } };
}
