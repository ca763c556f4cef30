/* The part of `castle up` that gets an SFTP server to accept castle's key, and the owner's. */
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { readIntactRecord } from "../../../clients/secrets/record.ts";
import type { SecretStore } from "../../../clients/secrets/store.ts";
import type { CastleError } from "../../../support/errors/castle-error.ts";
import { isFailure } from "../../../support/errors/failure.ts";
import { runStep } from "../../../support/journal/step.ts";
import { writeFileAtomic } from "../../../support/write-file.ts";
import type { SftpAddress } from "../../../clients/storage/sftp/address.ts";
import { readLoginFailure } from "../../../clients/storage/sftp/connection.ts";
import { createSftpStorage } from "../../../clients/storage/sftp/sftp.ts";
import { readStoredAccess } from "./access.ts";
import { type SftpAccess, sshKeysShape } from "../../../formats/secrets/backup-access.ts";
import { castleHome } from "../../infrastructure/home.ts";
import { homeOf } from "../../../formats/home/paths.ts";
import type { CastleContext } from "../../context/context.ts";
import { findPublicKey, readUserKeys, setUpSftp } from "./sftp-login.ts";

type Store = Pick<SecretStore, "get" | "put">;

/** Seconds between logins; the last one repeats. Servers block an address that fails often. */
const PAUSES_SECONDS = [10, 10, 20, 30];
const MAX_ATTEMPTS = 60;
/** In the cluster's folder: the account, and what became of the key of this machine's user there. */
const OUTCOME_FILE = "ssh-login.txt";
type Outcome = "accepted" | "skipped";

/**
 * Logs in with castle's key. If that key or the server is new, a terminal asks whether to trust the server, and waits
 * until it accepts the key. Then it tries the user's own keys.
 * @throws CastleError backup/place, command/interrupted
 */
export async function setUpNas(
  context: CastleContext,
  store: Store,
  address: SftpAddress,
): Promise<SftpAccess> {
  const isNew = !(await isInstalled(store, address));
  const access = await (isNew && context.ask !== undefined
    ? logInWithUser(context, store, address)
    : setUpSftp(context, store, address));
  await checkUserKey(context, address, store, isNew);
  return access;
}

/** Whether the schedule has castle's key for this account. Then a refusal must not hold up a repair of the cluster. */
async function isInstalled(store: Store, { endpoint }: SftpAddress): Promise<boolean> {
  const [access, keys] = [
    await readStoredAccess(store),
    await readIntactRecord(store, "backup-ssh", sshKeysShape),
  ];
  return access?.endpoint === endpoint && "privateKey" in access && access.privateKey === keys?.privateKey;
}

async function logInWithUser(
  context: CastleContext,
  store: Store,
  address: SftpAddress,
  trusted?: string,
): Promise<SftpAccess> {
  try {
    return await setUpSftp(context, store, address, trusted);
  } catch (error) {
    const { unknownHost, authorizedKey } = readLoginFailure(error);
    if (authorizedKey !== undefined) return waitForKey(context, store, address, authorizedKey);
    if (unknownHost === undefined) throw error;
    const question = [
      `The SFTP server ${address.server} is new to castle. The fingerprint of its host key is`,
      `  ${unknownHost.fingerprint}`,
      "On the server, this command must show the same one:",
      `  ssh-keygen -lf /etc/ssh/ssh_host_${/ed25519|ecdsa/.exec(unknownHost.key.split(" ")[0] ?? "")?.[0] ?? "rsa"}_key.pub`,
      "Trust this server?",
    ];
    if ((await context.ask?.(question.join("\n"))) !== true) throw error;
    return logInWithUser(context, store, address, unknownHost.key);
  }
}

/** The key is saved by now, so an interrupted command shows the same one again. */
async function waitForKey(context: CastleContext, store: Store, address: SftpAddress, line: string) {
  const { report, signal } = context;
  const id = "backup-login";
  const own = await findPublicKey(context);
  const lines = [
    line,
    ...(own === undefined || (await findRefusal(context, address, store)) === undefined ? [] : [own]),
  ];
  context.tell?.(
    [
      `On ${address.server}, add ${lines.length === 1 ? "castle's key" : "castle's key and your own, which a restore needs,"} to the authorized_keys of ${address.user}:`,
      "",
      ...lines,
      "",
      "castle waits for that. After Ctrl-C, castle up continues with the same key.",
    ].join("\n"),
  );
  const { access } = await runStep(
    report,
    { id, title: `${address.server} accepts castle's key` },
    async () => {
      let state = "not yet";
      for (let attempt = 0; ; attempt += 1) {
        for (let left = PAUSES_SECONDS[attempt] ?? PAUSES_SECONDS.at(-1) ?? 0; left > 0; left -= 1) {
          report({ type: "progress", id, message: `next try in ${left} s; ${state}` });
          await delay(1_000, undefined, { signal });
        }
        try {
          return { access: await setUpSftp(context, store, address), detail: `as ${address.user}` };
        } catch (error) {
          const { authorizedKey, isUnreachable } = readLoginFailure(error);
          // A NAS may restart its SSH server when its settings change.
          if ((authorizedKey === undefined && !isUnreachable) || attempt >= MAX_ATTEMPTS) throw error;
          state = isUnreachable ? "it cannot be reached, or blocks this machine" : "not yet";
        }
      }
    },
  );
  return access;
}

/**
 * A restore on a new machine has only the user's keys. This checkout asks for one once, and then warns until one is
 * accepted.
 */
async function checkUserKey(context: CastleContext, address: SftpAddress, store: Store, isNew: boolean) {
  const { castle, folder, report } = context;
  const file = join(homeOf(folder, castle.name).folder, OUTCOME_FILE);
  const format = (outcome: Outcome) => `${address.endpoint} ${outcome}\n`;
  // Best effort: without the file, the next run starts over.
  const save = (outcome: Outcome) =>
    castleHome(folder, castle.name)
      .then(() => writeFileAtomic(file, format(outcome)))
      .catch(() => undefined);
  const saved = await readFile(file, "utf8").catch(() => "");
  if (saved === format("accepted")) return;
  // A CI job has no key of its own, and is not where a restore will run.
  if (!isNew && context.ask === undefined && (await findPublicKey(context)) === undefined) return;
  const ask = isNew && saved !== format("skipped") ? context.ask : undefined;
  for (;;) {
    const refusal = await findRefusal(context, address, store);
    if (refusal === undefined) return save("accepted");
    const { message, hint } = await describeRefusal(context, address, refusal);
    const question = `${message}.\nTo fix that, ${hint}\nTry again? With no, castle goes on without your key.`;
    if ((await ask?.(question)) === true) continue;
    if (ask !== undefined) await save("skipped");
    return report({ type: "warning", message, hint });
  }
}

/** Lists the backups as a restore does that has no secret store. @returns why that fails */
async function findRefusal(
  context: CastleContext,
  address: SftpAddress,
  store: Store,
): Promise<CastleError | undefined> {
  const pinned = (await readIntactRecord(store, "backup-ssh", sshKeysShape))?.hostKeys[address.server];
  const login = async () => ({
    privateKey: undefined,
    user: await readUserKeys(context),
    hostKeys: [pinned ?? ""],
  });
  try {
    await createSftpStorage({ address, login, signal: context.signal }).list();
    return undefined;
  } catch (error) {
    if (!isFailure(error)) throw error;
    return error;
  }
}

async function describeRefusal(context: CastleContext, { server, user }: SftpAddress, error: CastleError) {
  const need = "A restore on another machine needs your own SSH key, because castle's is inside the backups";
  if (error.details["isRefused"] !== true)
    return {
      message: `${need}. It is unknown whether that works: ${error.message}`,
      hint: error.hint ?? "check the server",
    };
  const line = await findPublicKey(context);
  if (line === undefined)
    return {
      message: `${need}. castle has found no key that it can use`,
      hint: `load yours with ssh-add, or create one with ssh-keygen -t ed25519; add it to the authorized_keys of ${user} on ${server}, and keep a copy with your identity`,
    };
  return {
    message: `${need}. ${server} refuses yours`,
    hint: `add this line to the authorized_keys of ${user}, or load another key with ssh-add:\n${line}`,
  };
}
