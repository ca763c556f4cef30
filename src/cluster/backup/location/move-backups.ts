/* Moves NAME.backups from the checkout to the default location. Until the last step, commands use the checkout's folder. */
import { copyFile, lstat, mkdir, open, readdir, realpath, rename, rm } from "node:fs/promises";
import { dirname, join, relative } from "node:path";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { warnOnFailure } from "../../../support/journal/step.ts";
import { withProcessLock } from "../../../support/process-lock.ts";
import { castleHome } from "../../infrastructure/home.ts";
import { findCheckoutFolder, locateDataFolder } from "./folder.ts";
import type { CastleContext } from "../../context/context.ts";
import { repositoryFolder } from "../../../formats/backup/repository.ts";
import { ignoreMissingFile } from "../../../support/errors/failure.ts";

export interface BackupMove {
  /** Undefined if the checkout has no backups. */
  readonly from: string | undefined;
  readonly to: string;
}

/** restic renews its lock every five minutes. */
const LOCK_AGE_MS = 10 * 60_000;

/** On a terminal, asks whether to move the backups that are in the checkout. */
export async function offerBackupMove(context: CastleContext): Promise<void> {
  const { ask, report } = context;
  if (ask === undefined || findCheckoutFolder(context) === undefined) return;
  const offer = async () => {
    const { from, to } = await moveBackups(context, true);
    if (await ask(`The backups are in ${from}, where git clean deletes them. Move them to ${to}?`))
      await moveBackups(context, false);
  };
  await warnOnFailure(report, offer());
}

/** @throws CastleError backup/place, lifecycle/locked */
export async function moveBackups(context: CastleContext, isDryRun: boolean): Promise<BackupMove> {
  const { castle, folder } = context;
  const [from, to] = [findCheckoutFolder(context), locateDataFolder(context)];
  const toPlaceError = (cause: unknown) => {
    if (cause instanceof CastleError || !(cause instanceof Error && "errno" in cause)) throw cause;
    throw new CastleError("backup/place", {
      message: `The backups cannot be moved to ${to}: ${cause.message}`,
      hint: "none is lost. Run castle backup move again when that is fixed, or set backup.to in castle.yaml",
      cause,
    });
  };
  if (isDryRun) {
    if (from !== undefined) await assertMovable(context, from, to).catch(toPlaceError);
    return { from, to };
  }
  const home = await castleHome(folder, castle.name);
  await withProcessLock({ path: home.lock, work: "backup move", lockedError }, async () => {
    await rm(home.movedBackups, { recursive: true, force: true });
    if (from === undefined) return;
    await assertMovable(context, from, to);
    const target = await realpath(to).catch(() => to);
    await moveFolder(from, target, home.movedBackups);
    await rm(join(target, ".gitignore"), { force: true });
  }).catch(toPlaceError);
  return { from, to };
}

async function assertMovable({ castle, now }: CastleContext, from: string, to: string): Promise<void> {
  if ((await lstat(from)).isSymbolicLink()) {
    throw new CastleError("backup/place", {
      message: `${from} is a link, so the backups are not in the checkout`,
      hint: `set backup.to in castle.yaml to ${await realpath(from)}`,
    });
  }
  // An interrupted move leaves only copies there.
  if (!(await isCopied(to, from))) {
    throw new CastleError("backup/place", {
      message: `${to} has other backups than ${from}, and two locations cannot be merged`,
      hint: `move ${from} out of the checkout yourself. Then set backup.to to its new path, or leave that unset and read it with --from`,
    });
  }
  const locks = join(from, repositoryFolder(castle.name), "locks");
  for (const name of await listFiles(locks))
    if (now().getTime() - (await lstat(join(locks, name))).mtimeMs < LOCK_AGE_MS)
      throw busyError("A backup is running, or was interrupted in the last 10 minutes");
}

function lockedError(): CastleError {
  return busyError("Another castle command is changing this cluster");
}

function busyError(message: string): CastleError {
  return new CastleError("lifecycle/locked", { message, hint: "wait, then run castle backup move" });
}

/** @param trash on the file system of `from`, which has to disappear in one step */
async function moveFolder(from: string, to: string, trash: string): Promise<void> {
  const staging = `${to}.incoming`;
  await mkdir(dirname(to), { recursive: true, mode: 0o700 });
  for (const path of [staging, to]) await rm(path, { recursive: true, force: true });
  try {
    return await rename(from, to);
  } catch (error) {
    if (!(error instanceof Error && "code" in error && error.code === "EXDEV")) throw error;
  }
  await copyFolder(from, staging).catch(async (error: unknown) => {
    await rm(staging, { recursive: true, force: true });
    throw error;
  });
  if (!(await isCopied(from, staging))) throw busyError("A backup was written during the move");
  await rename(staging, to);
  await flush(dirname(to));
  await rename(from, trash);
  await rm(trash, { recursive: true });
}

async function copyFolder(from: string, to: string): Promise<void> {
  await mkdir(to, { mode: 0o700 });
  for (const entry of await readdir(from, { withFileTypes: true })) {
    const [source, target] = [join(from, entry.name), join(to, entry.name)];
    await (entry.isDirectory()
      ? copyFolder(source, target)
      : copyFile(source, target).then(() => flush(target)));
  }
  await flush(to);
}

async function flush(path: string): Promise<void> {
  const file = await open(path, "r");
  try {
    await file.sync();
  } finally {
    await file.close();
  }
}

/** Whether `other` has every file of `folder`. Names are enough, because they contain a time or a hash. */
async function isCopied(folder: string, other: string): Promise<boolean> {
  const present = new Set(await listFiles(other));
  return (await listFiles(folder)).every((name) => present.has(name));
}

/** Relative paths; none if the folder does not exist. */
async function listFiles(folder: string): Promise<readonly string[]> {
  const entries = await readdir(folder, { recursive: true, withFileTypes: true }).catch(ignoreMissingFile);
  return (entries ?? []).flatMap((one) =>
    one.isDirectory() ? [] : relative(folder, join(one.parentPath, one.name)),
  );
}
