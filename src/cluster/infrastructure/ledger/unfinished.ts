import { FINISHED } from "../../../formats/secrets/names.ts";
import { readRecord, unreadableRecordError } from "../../../clients/secrets/record.ts";
import { Secret } from "../../../support/secret.ts";
import { CastleError } from "../../../support/errors/castle-error.ts";
import type { CastleHome } from "../../../formats/home/paths.ts";
import type { RestoringRun } from "../restoring-run.ts";
import type { UnfinishedOperation } from "../../../formats/home/ledger.ts";
import { findInterrupted, recordCompletion, setUnfinished, changeLedger, readLedger } from "./ledger.ts";
import { begunRestoreShape, type InterruptedRestore } from "../../../formats/secrets/begun-restore.ts";

/** The command that resumes the operation. */
export function resumeCommand(unfinished: UnfinishedOperation | InterruptedRestore): string {
  switch (unfinished.verb) {
    case "replace":
      return `castle replace ${unfinished.node}`;
    case "scale":
      return [
        `castle scale --control-planes ${unfinished.controlPlanes} --workers ${unfinished.workers}`,
        ...Object.entries(unfinished.pools ?? {}).map(([pool, count]) => `--pool ${pool}=${count}`),
        ...(unfinished.prune === true ? ["--prune"] : []),
      ].join(" ");
    case "ghosts":
      return "castle ghosts --cure";
    case "restore":
      return `castle restore ${unfinished.backup}; or, to abandon the restore and create an empty cluster: castle rebuild`;
    default:
      return unfinished satisfies never;
  }
}

/** Assumes that nothing is restored yet, so that only a restore or a rebuild goes on, and replaces the record. */
const UNREADABLE_RESTORE: InterruptedRestore = {
  verb: "restore",
  backup: "BACKUP",
  etcd: true,
  volumes: true,
};

/**
 * The interrupted restore; undefined: there is none. It is recorded in the secret store and not in the ledger, because
 * it has to be known on every machine that can create the cluster, and after `castle down`.
 */
export async function readInterruptedRestore({
  store,
}: Pick<RestoringRun, "store">): Promise<InterruptedRestore | undefined> {
  const data = await readRecord(store, "begun-restore", begunRestoreShape);
  if (data === "unreadable") return UNREADABLE_RESTORE;
  return data === undefined ? undefined : { verb: "restore", ...data };
}

/**
 * Called just before the first data is removed.
 * @param backup the arguments of `castle restore` that repeat it
 */
export async function markRestoreStarted(
  { store }: Pick<RestoringRun, "store">,
  backup: string,
  pending: Omit<InterruptedRestore, "verb" | "backup"> = {},
): Promise<void> {
  await store.put({ "begun-restore": new Secret(JSON.stringify({ backup, ...pending })) });
}

/** Records that this part of the restore is in place, if one is under way. */
export async function markRestoreProgress(
  run: Pick<RestoringRun, "store">,
  part: "etcd" | "volumes",
): Promise<void> {
  const interrupted = await readInterruptedRestore(run);
  if (interrupted === undefined || interrupted === UNREADABLE_RESTORE) return;
  const { verb: _, backup, ...pending } = interrupted;
  await markRestoreStarted(run, backup, { ...pending, [part]: undefined });
}

/**
 * Called when etcd has been restored, or the restore is abandoned. Stores cannot delete, so the marker is overwritten.
 */
export async function markRestoreFinished({ store }: Pick<RestoringRun, "store">): Promise<void> {
  if ((await readInterruptedRestore({ store })) !== undefined)
    await store.put({ "begun-restore": new Secret(FINISHED) });
}

const HALF_REMOVED = "a node is partially removed";

const UNFINISHED_REASONS = {
  replace: HALF_REMOVED,
  scale: HALF_REMOVED,
  ghosts: HALF_REMOVED,
  restore: "the backup is not completely restored yet",
} as const;

/** Stops other operations while one is half done. @throws CastleError lifecycle/unfinished */
export async function assertNothingUnfinished(
  { castle, home, store }: Pick<RestoringRun, "castle" | "home" | "store">,
  isOurs: (unfinished: UnfinishedOperation | InterruptedRestore) => boolean = () => false,
): Promise<void> {
  const interrupted = [
    findInterrupted(await readLedger(home), castle),
    await readInterruptedRestore({ store }),
  ];
  const unfinished = interrupted.find((one) => one !== undefined && !isOurs(one));
  if (unfinished === undefined) return;
  if (unfinished === UNREADABLE_RESTORE)
    throw unreadableRecordError("begun-restore", "a restore", `. Or repeat it: ${resumeCommand(unfinished)}`);
  throw new CastleError("lifecycle/unfinished", {
    message: `castle ${unfinished.verb} was interrupted on cluster ${castle.name}: ${UNFINISHED_REASONS[unfinished.verb]}`,
    hint: resumeCommand(unfinished),
    details: { unfinished },
  });
}

/**
 * `up` can finish an interrupted restore once etcd has its data, which the bootstrap checks, and the disks have theirs.
 * @throws CastleError lifecycle/unfinished
 */
export function assertUpMayResume(
  run: Pick<RestoringRun, "castle" | "home" | "store" | "isRestore">,
): Promise<void> {
  return assertNothingUnfinished(
    run,
    (one) =>
      one.verb === "restore" && (run.isRestore === true || (one.etcd !== true && one.volumes !== true)),
  );
}

/** Records that the nodes match the spec and etcd has its data. */
export async function markCompleted({
  castle,
  home,
  store,
}: Pick<RestoringRun, "castle" | "home" | "store">): Promise<void> {
  await markRestoreFinished({ store });
  await changeLedger(home, (ledger) => recordCompletion(ledger, castle));
}

/**
 * Runs an operation that temporarily leaves nodes partially removed, and records it in the ledger first. The caller
 * clears the record at the end. If the quorum guard rejects the operation, nothing was touched, and the former record
 * is restored.
 */
export async function trackOperation(
  home: Pick<CastleHome, "ledger">,
  note: UnfinishedOperation,
  work: () => Promise<unknown>,
): Promise<void> {
  const { unfinished } = await readLedger(home);
  await changeLedger(home, (ledger) => setUnfinished(ledger, note));
  try {
    await work();
  } catch (error) {
    if (error instanceof CastleError && error.code === "lifecycle/quorum") {
      await changeLedger(home, (ledger) => setUnfinished(ledger, unfinished));
    }
    throw error;
  }
}
