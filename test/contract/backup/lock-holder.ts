import { hostname } from "node:os";
import { join } from "node:path";
import { openGitBackend } from "../../../src/cluster/change/lock/lock-backends.ts";
import type { LockRecord } from "../../../src/formats/lock-record.ts";
import { withOperatorsLock } from "../../../src/cluster/change/lock/operators-lock.ts";
import type { LockBackend } from "../../../src/support/lock-backend.ts";
import { identify } from "../../../src/support/process-identity.ts";
import { gitEnvironment } from "../../fixtures/git-remote.ts";

/** Milliseconds: short, so that the wait for a dead holder is short. */
export const HEARTBEAT_MS = 400;

let operators = 0;

/** A process that wants to change castle fortress. */
export async function operator(work: string, change: Partial<LockRecord> = {}): Promise<LockRecord> {
  const running = await identify(process.pid);
  if (running === undefined) throw new Error("this process runs");
  operators += 1;
  const since = new Date().toISOString();
  return {
    castle: "fortress",
    work,
    user: "somebody",
    host: hostname(),
    process: running,
    since,
    renewed: since,
    mark: `${process.pid}-${operators}`,
    ...change,
  };
}

export function gitLock(url: string, folder: string): Promise<LockBackend> {
  operators += 1;
  return openGitBackend("fortress", {
    url,
    folder: join(folder, `lock-${process.pid}-${operators}`),
    environment: gitEnvironment,
  });
}

// As a program: holds the lock until it is killed.
const [, , url, folder] = process.argv;
if (process.argv[1]?.endsWith("lock-holder.ts") === true && url !== undefined && folder !== undefined) {
  await withOperatorsLock(
    {
      backends: [await gitLock(url, folder)],
      record: await operator("rebuild"),
      heartbeat: HEARTBEAT_MS,
      report: () => undefined,
      now: () => new Date(),
      signal: new AbortController().signal,
    },
    async () => {
      process.stdout.write("held\n");
      await new Promise((resolve) => setTimeout(resolve, 600_000));
    },
  );
}
