import { rmdir } from "node:fs/promises";
import { CastleError } from "../../support/errors/castle-error.ts";
import { tryPoll } from "../../support/poll.ts";
import { endProcess } from "../../support/process-identity.ts";
import { findLockHolder } from "../../support/process-lock.ts";
import type { LabFolders } from "../folders.ts";
import { removeLan } from "../lan/lan.ts";
import { type Leftover, findLabLeftovers } from "../machine/lab-leftovers.ts";
import { sweep } from "../machine/sweep.ts";
import { findLab } from "./launch.ts";
import { assertOwnOrAbandonedLab } from "./owner.ts";

export interface CloseOptions {
  readonly folders: LabFolders;
  /** Keeps disks, consoles and settings, so that the next `lab up` restarts the machines that were running. */
  readonly keepDisks: boolean;
}

/**
 * Removes a running or crashed lab, and verifies that nothing remains. Idempotent.
 * @throws CastleError lab/elsewhere, lab/leftovers, machine/will-not-die
 */
export async function closeLab({ folders, keepDisks }: CloseOptions): Promise<void> {
  const { lab, states, state, lanRun, sharedRun } = folders;
  await assertOwnOrAbandonedLab(folders);
  const daemon = await findLockHolder(folders.daemonLock);
  // A daemon that is slow or cannot stop is terminated, and its leftovers are cleaned up.
  const running = await findLab(folders, 3_000);
  await running?.control.call("stop", {}).catch(() => undefined);
  if (daemon !== undefined) await endProcess(daemon.process, 10_000);
  // The state goes last: it records which kernel settings are to be restored.
  await sweep({ lab, states, state: "keep" });
  await removeLan({ lab, state, run: lanRun, shared: sharedRun });
  await sweep({ lab, states, state: keepDisks ? "keep" : "remove" });
  await rmdir(sharedRun).catch(() => undefined);
  let left: readonly Leftover[] = [];
  const isGone = async () => {
    left = (await findLabLeftovers(folders)).filter(({ kind }) => !keepDisks || kind !== "state");
    return left.length === 0 ? true : undefined;
  };
  if (await tryPoll(isGone, { interval: 50, timeout: 5_000 })) return;
  throw new CastleError("lab/leftovers", {
    message: `Lab ${lab} left behind: ${left.map((leftover) => JSON.stringify(leftover)).join(", ")}`,
    hint: "run the same command again",
    details: { leftovers: left },
  });
}
