import { join } from "node:path";
import { rm } from "node:fs/promises";
import { changeCastle } from "../change/change-castle.ts";
import { type CastleContext, labFoldersFor } from "../../context/context.ts";
import { labExists } from "../../context/lab.ts";
import { runStep } from "../../journal/step.ts";
import { closeLab } from "../../lab/daemon/close.ts";
import { assertBootable } from "../../lab/host-kernel.ts";
import type { CastleRun } from "../../lifecycle/castle-run.ts";
import { castleHome } from "../../lifecycle/home.ts";
import { withLocalLock } from "../../lifecycle/lock/local-lock.ts";
import type { Castle } from "../../spec/castle.ts";
import { getLab } from "../../spec/lab.ts";
import { ensureCastleParts } from "../../context/prerequisites.ts";

interface ThrowawayOptions {
  /** Runs in its own lab. */
  readonly castle: Castle;
  /** Its folder in the real cluster's home. */
  readonly folder: string;
  /** Shown to other users while the lock is held. */
  readonly command: string;
  readonly verb: string;
  readonly installTools: boolean;
  /** Milliseconds. */
  readonly timeout: number | undefined;
}

/**
 * Runs work on a temporary cluster in a local lab, alongside the real cluster. The temporary cluster is always
 * removed afterward.
 */
export async function withThrowawayCastle<T>(
  context: CastleContext,
  { castle, folder: name, command, verb, installTools, timeout }: ThrowawayOptions,
  work: (run: CastleRun, throwaway: CastleContext) => Promise<T>,
): Promise<T> {
  assertBootable(castle.talos.version, () => `run the command without --${verb}`);
  const home = await castleHome(context.folder, context.castle.name);
  const folder = join(home.folder, name);
  const throwaway = { ...context, castle, folder, path: join(folder, "castle.yaml"), text: "" };
  await ensureCastleParts(throwaway, installTools);
  return withLocalLock(join(home.folder, `${name}.lock`), command, async () => {
    // Left behind by a killed run.
    await removeThrowaway(throwaway);
    try {
      return await changeCastle(throwaway, { verb, timeout }, (run) => work(run, throwaway));
    } finally {
      await runStep(context.report, { id: "away", title: "Temporary cluster removed" }, async () => {
        await removeThrowaway(throwaway);
        return undefined;
      });
    }
  });
}

async function removeThrowaway(context: CastleContext): Promise<void> {
  const { castle, folder } = context;
  const lab = getLab(castle)?.lab;
  if (lab !== undefined && (await labExists(context, lab))) {
    await closeLab({ folders: labFoldersFor(context, lab), keepDisks: false });
  }
  await rm(folder, { recursive: true, force: true });
}
