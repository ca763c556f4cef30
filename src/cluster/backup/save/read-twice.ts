import pMap from "p-map";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { isFailure } from "../../../support/errors/failure.ts";
import { formatBytes } from "../../../support/format.ts";
import { runStep } from "../../../support/journal/step.ts";
import type { HeldVolume } from "../../../formats/backup/contents.ts";
import { type ClaimRun, PARALLEL_COPIES, readEarlier } from "../volumes/claims/snapshot-claims.ts";
import type { TemporaryPods } from "../volumes/claims/temporary-pods.ts";
import { assertSnapshotsExist } from "../volumes/repository.ts";
import { runRestic } from "../volumes/restic.ts";
import type { SnapshotRun } from "../volumes/take-snapshot.ts";
import { assertRoom } from "./room.ts";
import type { SaveRequest } from "./save-request.ts";
import { openSource, type Source } from "./sources.ts";

const [FIRST, SECOND] = ["save-running", "save-stopped"];

/**
 * Reads the volumes while their applications run, stops those, and reads what has changed. All that takes long or may
 * fail comes before the stop: the check for room, the transfer, and reading it back.
 * @returns the second snapshots. A volume without data has none.
 */
export async function readTwice(
  session: Omit<SnapshotRun, "onProgress">,
  pods: TemporaryPods,
  request: SaveRequest,
): Promise<readonly HeldVolume[]> {
  const { report } = session;
  const earlier = await readEarlier(session.repository);
  const inStep = (id: string): ClaimRun => ({
    ...session,
    pods,
    earlier,
    onProgress: (message) => report({ type: "progress", id, message }),
  });
  const { sources } = await runStep(report, { id: FIRST, title: "Volumes copied while their pods run" }, () =>
    readRunning(inStep(FIRST), request),
  );
  await request.stopPods();
  if (sources.length === 0) return [];
  const { held } = await runStep(report, { id: SECOND, title: "Last changes saved" }, async () => {
    const run = inStep(SECOND);
    const held = await forEachClaim(request, sources, async ({ readStopped }) => {
      const volume = await readStopped(run);
      await checkIndexed(run, volume);
      return { ...volume, stopped: true };
    });
    const detail = held.map(({ claim, snapshot }) => `${claim} in snapshot ${snapshot.slice(0, 8)}`);
    return { held, detail: detail.join(", ") };
  });
  return held;
}

async function readRunning(run: ClaimRun, request: SaveRequest) {
  const found = await forEachClaim(request, request.claims, (claim) => {
    run.onProgress(`mounting ${claim.claim}`);
    return openSource(run, claim, request.isReplaced);
  });
  await assertRoom(run, found);
  const copied = await forEachClaim(request, found, async (source) => {
    const volume = await source.readRunning(run);
    await readBack(run, volume);
    return { source, volume };
  });
  // The second snapshots can then refer to anything that the index lists.
  if (copied[0] !== undefined) await inspect(run, copied[0].volume, ["check", "--quiet"]);
  const sources: readonly Source[] = copied.map(({ source }) => source);
  const bytes = copied.reduce((sum, { volume }) => sum + volume.bytes, 0);
  return { sources, detail: formatBytes(bytes) };
}

/** Leaves out the claims for which the work fails or returns undefined. All work has ended before an error is thrown. */
async function forEachClaim<Item extends { readonly claim: string }, Result>(
  { onFailure }: SaveRequest,
  items: readonly Item[],
  work: (item: Item) => Promise<Result | undefined>,
): Promise<readonly Result[]> {
  const settled = await pMap(
    items,
    async (item) => {
      const [result] = await Promise.allSettled([work(item)]);
      return { claim: item.claim, result };
    },
    { concurrency: PARALLEL_COPIES },
  );
  return settled.flatMap(({ claim, result }): Result[] => {
    if (result.status === "fulfilled") return result.value === undefined ? [] : [result.value];
    if (!isFailure(result.reason)) throw result.reason;
    onFailure(claim, result.reason);
    return [];
  });
}

/** Also reads the parts that earlier backups have stored, which may have been damaged since. */
async function readBack(run: ClaimRun, volume: HeldVolume): Promise<void> {
  run.onProgress(`checking ${volume.claim}`);
  await inspect(run, volume, ["dump", volume.snapshot, "/"]);
}

/** Reads the snapshot's folders, and looks up each of its files' parts in the index. */
async function checkIndexed(run: ClaimRun, volume: HeldVolume): Promise<void> {
  await assertSnapshotsExist(run.repository, [volume.snapshot]);
  await inspect(run, volume, ["stats", "--mode=raw-data", volume.snapshot]);
}

async function inspect(
  { api, pods, repository, signal }: ClaimRun,
  { node }: HeldVolume,
  args: readonly string[],
): Promise<void> {
  const via = { pod: await pods.provideMover(node) };
  const command = { repository, node, via, args: [...args, "--no-lock"], discardsOutput: true, signal };
  await runRestic(api, command).catch((cause: unknown) => {
    if (!isFailure(cause) || cause.code !== "backup/damaged") throw cause;
    const hint = 'see "Repair a damaged repository" in docs/tasks/verify-backup.md';
    throw new CastleError(cause.code, { message: cause.message, hint, cause });
  });
}
