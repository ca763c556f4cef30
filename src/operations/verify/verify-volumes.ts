import { spawn } from "node:child_process";
import { once } from "node:events";
import { lstat, readdir } from "node:fs/promises";
import type { HeldVolume } from "../../backup/contents.ts";
import { CastleError } from "../../errors/castle-error.ts";
import { isFailure } from "../../errors/failure.ts";
import { runStep } from "../../journal/step.ts";
import { formatBytes } from "../../support/format.ts";
import { interruptible } from "../../support/interruptible.ts";
import { openScratch } from "../../support/scratch-folder.ts";
import { resticEnvironment, type VolumeRepository } from "../../volumes/repository.ts";
import { watchOutput } from "../../volumes/restic.ts";
import { buildRestoreArguments } from "../../volumes/restore-source.ts";
import type { CastleRun } from "../../lifecycle/castle-run.ts";

export interface VolumesVerification {
  /** The claims that were restored intact. */
  readonly same: readonly string[];
  readonly failed: readonly { readonly claim: string; readonly reason: string }[];
}

interface VerificationRun extends Pick<CastleRun, "report" | "signal"> {
  readonly repository: VolumeRepository;
  readonly restic: string;
  readonly env: Readonly<Record<string, string | undefined>>;
  /** Needs room for the largest volume. */
  readonly folder: string;
}

const STEP = { id: "prove-volumes", title: "Volumes restored and compared" };

/**
 * Restores one volume after the other on this machine. restic reads each file back and compares it with the hashes that
 * were taken from the original.
 * @throws CastleError backup/place, command/disk-full and others that say nothing about the backup
 */
export async function verifyVolumes(
  run: VerificationRun,
  held: readonly HeldVolume[],
): Promise<VolumesVerification> {
  const same: string[] = [];
  const failed: VolumesVerification["failed"][number][] = [];
  await runStep(run.report, STEP, async () => {
    for (const volume of held) {
      const reason = await findDifference(run, volume);
      if (reason === undefined) same.push(volume.claim);
      else failed.push({ claim: volume.claim, reason });
    }
    return { detail: `${same.length} identical, ${failed.length} different`, incomplete: failed.length > 0 };
  });
  return { same, failed };
}

async function findDifference(run: VerificationRun, volume: HeldVolume): Promise<string | undefined> {
  const scratch = await openScratch("proof", run.folder);
  try {
    await restoreLocally(run, volume, scratch.path);
    const { files, bytes } = await countFiles(Buffer.from(scratch.path));
    if (files === volume.files && bytes === volume.bytes) return undefined;
    return `${files} files with ${bytes} bytes were restored instead of ${volume.files} with ${volume.bytes}`;
  } catch (error) {
    if (isFailure(error) && error.code === "backup/damaged") return error.message;
    if (!isFailure(error) || error.code !== "command/disk-full") throw error;
    throw new CastleError(error.code, {
      message: `The backup is stored but not verified: ${run.folder} does not have enough space for ${volume.claim} (${formatBytes(volume.bytes)})`,
      hint: "free some space there, then run the command again; castle upgrade also accepts --no-prove",
    });
  } finally {
    await scratch.remove();
  }
}

async function restoreLocally(
  { repository, restic, env, report, signal }: VerificationRun,
  volume: HeldVolume,
  target: string,
): Promise<void> {
  const onProgress = (done: number, total: number) =>
    report({
      type: "progress",
      id: STEP.id,
      message: `${volume.claim}: ${formatBytes(done)} of ${formatBytes(total)}`,
    });
  const failure = new AbortController();
  const output = watchOutput({ repository, onProgress }, failure);
  const variables = [
    // The user's own settings may name another repository or password.
    ...Object.entries(env).filter(([name]) => !name.startsWith("RESTIC_")),
    ...Object.entries(resticEnvironment(repository)).map(([name, value]) => [
      name,
      typeof value === "string" ? value : value.reveal(),
    ]),
  ];
  // A cache could hide damage.
  const flags = ["--verify", "--json", "--no-cache", "--stuck-request-timeout=1m"];
  const child = spawn(restic, [...buildRestoreArguments(volume, target), ...flags], {
    env: { ...Object.fromEntries(variables), RESTIC_PROGRESS_FPS: "2" },
    stdio: ["ignore", "pipe", "pipe"],
  });
  for (const stream of [child.stdout, child.stderr]) stream.on("data", output.write);
  const closed = once(child, "close");
  try {
    await interruptible(
      signal,
      Promise.race([closed, once(AbortSignal.any([signal, failure.signal]), "abort")]),
    );
    if (child.exitCode !== 0) throw output.toError(child.exitCode ?? undefined);
  } finally {
    child.kill("SIGKILL");
    await closed;
  }
}

/** Paths are bytes, because a file's name need not be valid UTF-8. */
async function countFiles(folder: Buffer, total = { files: 0, bytes: 0 }): Promise<typeof total> {
  for (const name of await readdir(folder, { encoding: "buffer" })) {
    const path = Buffer.concat([folder, Buffer.from("/"), name]);
    const stats = await lstat(path);
    if (stats.isDirectory()) await countFiles(path, total);
    if (!stats.isFile()) continue;
    total.files += 1;
    total.bytes += stats.size;
  }
  return total;
}
