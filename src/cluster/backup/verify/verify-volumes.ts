import { spawn } from "node:child_process";
import { once } from "node:events";
import { lstat, readdir } from "node:fs/promises";
import { posix } from "node:path";
import type { HeldVolume } from "../../../formats/backup/contents.ts";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { isFailure } from "../../../support/errors/failure.ts";
import { runStep } from "../../../support/journal/step.ts";
import { formatBytes } from "../../../support/format.ts";
import { interruptible } from "../../../support/interruptible.ts";
import { openScratch } from "../../../support/scratch-folder.ts";
import { type ResticAccess, revealVariables, withResticAccess } from "../volumes/local-restic.ts";
import { damagedRepositoryError, type VolumeRepository } from "../volumes/repository.ts";
import { watchOutput } from "../volumes/restic.ts";
import { buildRestoreArguments } from "../restore/open-repository.ts";
import type { CastleRun } from "../../infrastructure/castle-run.ts";
import { volumePath } from "../../../manifests/platform/storage/layout.ts";
import { parseHeldClaim } from "../restore/place-volumes.ts";
import { countTarFiles, type FileCount } from "./count-tar.ts";
import {
  type CheckedDatabase,
  createDatabaseFinder,
  DAMAGED_DATABASE_HINT,
  type DatabaseRun,
  type DatabasesVerification,
  describeDamage,
  describeDatabases,
  type RestoredFile,
  summarizeDatabases,
  verifyDatabase,
} from "./verify-databases.ts";
import { quoteFileName } from "../../../support/quote.ts";

interface FailedVolume {
  readonly claim: string;
  readonly reason: string;
  readonly hint?: string;
}

export interface VolumesVerification {
  /** The claims whose data is intact. */
  readonly same: readonly string[];
  readonly failed: readonly FailedVolume[];
  /** Undefined if the files were only read. */
  readonly databases?: DatabasesVerification | undefined;
}

export interface LocalRestic extends Pick<CastleRun, "report" | "signal"> {
  readonly repository: VolumeRepository;
  readonly restic: string;
  readonly env: Readonly<Record<string, string | undefined>>;
  /** The ID of the step that shows the progress. */
  readonly step?: string;
}

interface VerificationRun extends LocalRestic, Pick<DatabaseRun, "hasSqlite"> {
  /** Needs room for the largest volume, and root on Linux. Undefined: the files are read, but not written. */
  readonly folder: string | undefined;
}

const STEP_ID = "prove-volumes";
const EXIT_TIMEOUT_MS = 10_000;
const PROGRESS_BYTES = 64 * 1024 ** 2;

/**
 * Restores or reads one volume after the other on this machine. restic compares each file with the hashes that were taken
 * from the original, and SQLite checks the restored databases.
 * @throws CastleError backup/place, command/disk-full and others that say nothing about the backup
 */
export async function verifyVolumes(
  run: VerificationRun,
  held: readonly HeldVolume[],
): Promise<VolumesVerification> {
  const same: string[] = [];
  const failed: FailedVolume[] = [];
  const checks: CheckedDatabase[] = [];
  const title = `Volumes ${run.folder === undefined ? "read" : "restored"} and compared`;
  await runStep(run.report, { id: STEP_ID, title }, async () => {
    for (const volume of held) {
      const { claim } = volume;
      const reason = await findDifference(run, volume, (check) => checks.push(check));
      const damage = describeDamage(checks.filter((check) => check.claim === claim));
      if (reason !== undefined) failed.push({ claim, reason });
      else if (damage === undefined) same.push(claim);
      else failed.push({ claim, reason: damage, hint: DAMAGED_DATABASE_HINT });
    }
    const damaged = failed.filter(({ hint }) => hint === DAMAGED_DATABASE_HINT).length;
    const volumes = `${same.length} identical, ${failed.length - damaged} different${damaged === 0 ? "" : `, ${damaged} with a damaged database`}`;
    const databases = describeDatabases(summarizeDatabases(checks));
    return {
      detail: databases === undefined ? volumes : `${volumes}; ${databases}`,
      incomplete: failed.length > 0,
    };
  });
  return { same, failed, databases: run.folder === undefined ? undefined : summarizeDatabases(checks) };
}

type OnDatabase = (check: CheckedDatabase) => void;

async function findDifference(
  run: VerificationRun,
  volume: HeldVolume,
  onDatabase: OnDatabase,
): Promise<string | undefined> {
  try {
    const { files, bytes } = await (run.folder === undefined
      ? readFiles(run, volume)
      : restoreFiles(run, volume, onDatabase));
    if (files === volume.files && bytes === volume.bytes) return undefined;
    return `it has ${files} readable files with ${bytes} bytes instead of ${volume.files} with ${volume.bytes}`;
  } catch (error) {
    if (!isFailure(error)) throw error;
    if (error.code === "backup/damaged") return error.message;
    const lost = /Load\(<data\/(\w+)>.*no such file or directory/.exec(error.message)?.[1];
    if (lost !== undefined) return damagedRepositoryError(run.repository, `pack ${lost} is missing`).message;
    throw error;
  }
}

/**
 * Only root on Linux can create every name, mode and kind of file. The files have to be counted, because `restic dump`
 * succeeds if a damaged folder ends its archive early.
 */
function readFiles(run: VerificationRun, volume: HeldVolume): Promise<FileCount> {
  const parent = `${volume.snapshot}:${posix.dirname(volumePath(parseHeldClaim(volume)))}`;
  let done = 0;
  return countTarFiles((write) =>
    runLocalRestic(run, volume, ["dump", parent, "/", "--no-lock"], (chunk) => {
      const total = write(chunk);
      done += chunk.length;
      if (done % PROGRESS_BYTES < chunk.length) reportProgress(run, volume, Math.min(done, total.bytes));
    }),
  );
}

async function restoreFiles(run: VerificationRun, volume: HeldVolume, onDatabase: OnDatabase) {
  const scratch = await openScratch("proof", run.folder);
  try {
    await runLocalRestic(run, volume, [...buildRestoreArguments(volume, scratch.path), "--verify"]);
    const [total, databases] = [{ files: 0, bytes: 0 }, createDatabaseFinder()];
    for await (const file of listFiles(Buffer.from(scratch.path))) {
      total.files += 1;
      total.bytes += file.stats.size;
      await databases.inspect(file);
    }
    // Only now, because SQLite changes a database when it applies the journal.
    const { claim } = volume;
    for (const database of databases.list()) {
      const file = posix.relative(
        posix.join(scratch.path, parseHeldClaim(volume).name),
        database.path.toString(),
      );
      run.report({ type: "progress", id: STEP_ID, message: `${claim}: checking ${quoteFileName(file)}` });
      onDatabase({ claim, file, ...(await verifyDatabase(run, database)) });
    }
    return total;
  } catch (error) {
    if (!isFailure(error) || error.code !== "command/disk-full") throw error;
    throw new CastleError(error.code, {
      message: `The backup is stored but not verified: ${run.folder} does not have enough space for ${volume.claim} (${formatBytes(volume.bytes)})`,
      hint: "free some space there, then run the command again; castle backup verify --no-lab needs none, and castle upgrade also accepts --no-verify",
    });
  } finally {
    await scratch.remove();
  }
}

function reportProgress(
  { report, step = STEP_ID }: LocalRestic,
  { claim, bytes }: HeldVolume,
  done: number,
): void {
  report({
    type: "progress",
    id: step,
    message: `${claim}: ${formatBytes(done)} of ${formatBytes(bytes)}`,
  });
}

/**
 * @param volume the one that is read; undefined for work on the repository
 * @returns the JSON values that restic printed
 */
export function runLocalRestic(
  run: LocalRestic,
  volume: HeldVolume | undefined,
  args: readonly string[],
  onStdout?: (chunk: Buffer) => void,
): Promise<readonly unknown[]> {
  return withResticAccess(run.repository, (access) =>
    spawnRestic({ ...run, access }, volume, args, onStdout),
  );
}

async function spawnRestic(
  run: LocalRestic & { readonly access: ResticAccess },
  volume: HeldVolume | undefined,
  args: readonly string[],
  onStdout?: (chunk: Buffer) => void,
): Promise<readonly unknown[]> {
  const { repository, restic, env, access, signal } = run;
  const onProgress = (done: number) => volume && reportProgress(run, volume, done);
  const failure = new AbortController();
  const output = watchOutput({ repository, onProgress }, failure);
  // The user's own settings may name another repository or password.
  const inherited = Object.entries(env).filter(([name]) => !name.startsWith("RESTIC_"));
  // A cache could hide damage.
  const flags = ["--json", "--no-cache", "--stuck-request-timeout=1m", ...access.flags];
  const child = spawn(restic, [...args, ...flags], {
    env: { ...Object.fromEntries(inherited), ...revealVariables(access), RESTIC_PROGRESS_FPS: "2" },
    stdio: ["ignore", "pipe", "pipe"],
    // restic gives the terminal to its SFTP command, so Ctrl-C would not reach castle.
    detached: "sftp" in repository.storage.location,
  });
  child.stdout.on("data", onStdout ?? output.write);
  child.stderr.on("data", output.write);
  const closed = once(child, "close");
  try {
    await interruptible(
      signal,
      Promise.race([closed, once(AbortSignal.any([signal, failure.signal]), "abort")]),
    );
    if (child.exitCode !== 0) throw output.toError(child.exitCode ?? undefined);
    return output.messages;
  } finally {
    // After SIGINT, restic removes its lock.
    child.kill(volume === undefined ? "SIGINT" : "SIGKILL");
    const timer = setTimeout(() => child.kill("SIGKILL"), EXIT_TIMEOUT_MS);
    await closed.finally(() => clearTimeout(timer));
  }
}

/** Paths are bytes, because a file's name need not be valid UTF-8. */
async function* listFiles(folder: Buffer): AsyncGenerator<RestoredFile> {
  for (const name of await readdir(folder, { encoding: "buffer" })) {
    const path = Buffer.concat([folder, Buffer.from("/"), name]);
    const stats = await lstat(path);
    if (stats.isDirectory()) yield* listFiles(path);
    if (stats.isFile()) yield { path, stats };
  }
}
