import { isFailure } from "../../../support/errors/failure.ts";
import { formatBytes } from "../../../support/format.ts";
import { runStep } from "../../../support/journal/step.ts";
import type { CastleRun } from "../../infrastructure/castle-run.ts";
import { assertRestorePlanned } from "../../infrastructure/effects.ts";
import { addRemark, describeRestoredConsistency } from "../files/consistency.ts";
import type { HeldVolume } from "../../../formats/backup/contents.ts";

/**
 * A volume that gets a snapshot, and the way to its files. `disk-target.ts` reaches a folder of a data disk, and
 * `claim-target.ts` a volume of any class through its claim.
 */
export interface RestoreTarget {
  /** As namespace/name. It differs from that of `source` for a restore under another name. */
  readonly claim: string;
  readonly source: HeldVolume;
  readonly node: string;
  readonly hasData: boolean;
  /** It is swapped as soon as it is staged. The others wait until every target is staged. */
  readonly swapsAlone: boolean;
  /** For the progress display. */
  readonly title: string;
  readonly detail: string;
  /** Writes the snapshot next to the current data, which it leaves as it is. */
  readonly stage: (onProgress: (doneBytes: number, totalBytes: number) => void) => Promise<void>;
  /** Makes the staged data the volume's data. */
  readonly swap: () => Promise<void>;
  /** Removes what was staged, after this error. A partial copy may have filled the disk. */
  readonly discard: (error: unknown) => Promise<void>;
}

export interface RestoreSequence {
  readonly targets: readonly RestoreTarget[];
  /** Runs the work while no pod uses the data that is replaced. */
  readonly hold: (work: () => Promise<void>) => Promise<void>;
  /** The pods keep running while the data is staged, and stop only for the swap. */
  readonly stagesFirst?: boolean;
  /** Keeps the data that is about to be replaced. It runs when all targets are staged. */
  readonly save?: (() => Promise<void>) | undefined;
}

type SequenceRun = Pick<CastleRun, "effects" | "report">;

/**
 * Every restore of a volume: hold its pods, stage the snapshot, swap it in, and release the pods. The current data is
 * not touched before the new data is complete, so a failure or a kill leaves one of the two whole.
 */
export async function runRestoreSequence(run: SequenceRun, sequence: RestoreSequence): Promise<void> {
  const { targets, hold, stagesFirst = false, save } = sequence;
  for (const { claim, source, hasData } of targets)
    assertRestorePlanned(run, { claim, snapshot: source.snapshot, hasData });
  const stage = async () => {
    await stageAll(run, targets);
    await save?.();
  };
  const swap = async () => {
    for (const target of targets.filter(({ swapsAlone }) => !swapsAlone)) await target.swap();
  };
  if (stagesFirst) await discardOnFailure(targets, () => stage().then(() => hold(swap)));
  else await hold(() => discardOnFailure(targets, () => stage().then(swap)));
}

/** The nodes work in parallel, each on one volume at a time. */
async function stageAll(run: SequenceRun, targets: readonly RestoreTarget[]): Promise<void> {
  const stageOn = async (node: string) => {
    const errors: unknown[] = [];
    for (const target of targets.filter((one) => one.node === node)) {
      try {
        await stageOne(run, target);
      } catch (error) {
        errors.push(error);
        // A damaged snapshot affects only its own volume, but a full disk affects the next one too.
        if (!isFailure(error) || error.code !== "backup/damaged") break;
      }
    }
    return errors;
  };
  const nodes = new Set(targets.map(({ node }) => node));
  const errors = (await Promise.all([...nodes].map(stageOn))).flat();
  if (errors.length > 0) throw errors[0];
}

async function stageOne({ report }: SequenceRun, target: RestoreTarget): Promise<void> {
  const { claim, source, title, detail } = target;
  const id = `volume-restore-${claim}`;
  await runStep(report, { id, title }, async () => {
    await target.stage((done, total) =>
      report({ type: "progress", id, message: `${formatBytes(done)} of ${formatBytes(total)}` }),
    );
    if (target.swapsAlone) await target.swap();
    return { detail: addRemark(detail, describeRestoredConsistency(source)) };
  });
}

/** Best effort: the next restore removes what is left. */
async function discardOnFailure(targets: readonly RestoreTarget[], work: () => Promise<void>): Promise<void> {
  try {
    await work();
  } catch (error) {
    await Promise.allSettled(targets.map((target) => target.discard(error)));
    throw error;
  }
}
