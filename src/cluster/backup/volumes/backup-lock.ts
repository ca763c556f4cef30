import { randomUUID } from "node:crypto";
import { createInterface } from "node:readline";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { ignoreFailure, isFailure } from "../../../support/errors/failure.ts";
import type { KubernetesApi } from "../../../clients/kubernetes/api.ts";
import type { Exec } from "../../../clients/kubernetes/pod-exec.ts";
import { abortAfter } from "../../../support/abort-after.ts";
import { sha256 } from "../../../support/sha256.ts";
import { tryPoll } from "../../../support/poll.ts";
import {
  type Claim,
  formatClaim,
  STORAGE_NAMESPACE,
  type VolumeLocation,
} from "../../../manifests/platform/storage/layout.ts";
import { assertSucceeded, openInMover, runInMover } from "../../volumes/mover.ts";

interface LockedDisk {
  readonly node: string;
  /** The disk's ID. */
  readonly disk: string;
  /** The snapshots that 0.6.0 or an earlier release has restored to it. */
  readonly restored: readonly string[];
  /** When castle last filled each folder, in Unix seconds, by `nameFolder`. */
  readonly filled: ReadonlyMap<string, number>;
}

export interface LockedDisks {
  readonly disks: readonly LockedDisk[];
  readonly unreachable: readonly { readonly node: string; readonly reason: string }[];
  readonly release: () => void;
}

const LOCK = { namespace: STORAGE_NAMESPACE, name: "backup" };

/**
 * Prints the disk's ID and the entries of its folder `restored`, and waits. The ID is the target of a link, which
 * takes no block and so fits on a full disk.
 */
const HOLD = `[ -L disk-id ] || ln -s "$1" disk-id || true; echo $(readlink disk-id || echo "$1") $(ls restored 2>/dev/null); cat`;

/** A namespace and a claim together may be too long for a file name. */
export const nameFolder = (claim: Claim): string => sha256(formatClaim(claim)).slice(0, 32);

/**
 * Records as restored/NAME_SECONDS that castle has written the claim's new folder, so that the next backup does
 * not report that as a loss. Call this just before the folder is put in place. A failure only leaves that report.
 */
export async function markFilled(
  api: KubernetesApi,
  { claim, node }: VolumeLocation,
  signal: AbortSignal,
): Promise<void> {
  const script = 'mkdir -p restored; rm -f "restored/$1"*; : >"restored/$1$(date +%s)"';
  await runInMover(api, { node, script, args: [`${nameFolder(claim)}_`], signal }).catch(ignoreFailure);
}

/** Waits until each node's mover runs a command, because a pod's status is stale after a restart. A timeout is no error. */
export async function waitForMovers(
  api: KubernetesApi,
  nodes: readonly string[],
  { timeout, signal }: { readonly timeout: number; readonly signal: AbortSignal },
): Promise<void> {
  const until = abortAfter(signal, timeout);
  const check = (node: string) =>
    runInMover(api, { node, script: "true", signal: until }).catch(ignoreFailure);
  const waiting = { interval: 1_000, timeout, signal: until };
  await Promise.allSettled(nodes.map((node) => tryPoll(() => check(node), waiting)));
}

/**
 * Excludes other backups, whose hooks and pruning would interfere. A lock ends with its connection.
 * @throws CastleError backup/locked
 */
export async function lockDisks(
  api: KubernetesApi,
  nodes: readonly string[],
  signal: AbortSignal,
): Promise<LockedDisks> {
  const held: Exec[] = [];
  const release = () => held.forEach((exec) => exec.close());
  const disks = [];
  const unreachable = [];
  // Always in the same order, so that one of two backups gets all locks.
  for (const node of nodes.toSorted()) {
    try {
      const exec = await openInMover(api, { node, script: HOLD, args: [randomUUID()], lock: LOCK, signal });
      held.push(exec);
      const line = await createInterface({ input: exec.stdout })[Symbol.asyncIterator]().next();
      if (line.done === true) assertSucceeded(node, await exec.finished);
      else {
        const [disk = "", ...entries] = line.value.split(" ");
        const marks = entries.map((entry) => entry.split("_"));
        const filled = new Map(marks.map(([name = "", time]) => [name, Number(time)]));
        disks.push({ node, disk, filled, restored: entries.filter((entry) => !entry.includes("_")) });
      }
    } catch (error) {
      if (!isFailure(error) || error.code === "volume/busy") {
        release();
        throw isFailure(error) ? lockedError() : error;
      }
      unreachable.push({ node, reason: error.message });
    }
  }
  return { disks, unreachable, release };
}

export function lockedError(): CastleError {
  return new CastleError("backup/locked", {
    message: "Another backup of this cluster is running",
    hint: `run the command again when it has finished; kubectl -n ${STORAGE_NAMESPACE} get jobs shows a scheduled one`,
  });
}
