import { randomBytes } from "node:crypto";
import { hostname } from "node:os";
import { pid } from "node:process";
import { isFailure } from "../../../support/errors/failure.ts";
import type { LockBackend } from "../../../support/lock-backend.ts";
import { identify } from "../../../support/process-identity.ts";
import { userName } from "../../../support/process-lock.ts";
import { repositoryFromSpec } from "../../infrastructure/infrastructure.ts";
import { askProviders, listShares } from "../../infrastructure/providers.ts";
import { readGitAccess } from "../../platform/gitops/git-access.ts";
import type { PlatformRun } from "../../platform/platform-run.ts";
import { openGitBackend } from "./lock-backends.ts";
import type { LockRecord } from "../../../formats/lock-record.ts";
import { withOperatorsLock } from "./operators-lock.ts";

export interface LockedRun {
  readonly run: PlatformRun;
  readonly verb: string;
  /** For Git: PATH, HOME, proxies. */
  readonly environment: Readonly<Record<string, string | undefined>>;
}

/**
 * Runs the work while holding the cluster lock, which excludes all other operators. Only the spec determines where the
 * lock is stored, so that all operators use the same places: its GitOps repository, and then the hypervisor, which
 * every operator who changes machines can reach. A lab's own repository does not count, because it is deleted with the
 * lab.
 * @throws CastleError lifecycle/locked, lifecycle/lock-lost
 */
export async function withCastleLock<T>(
  { run, verb, environment }: LockedRun,
  work: (run: PlatformRun) => Promise<T>,
): Promise<T> {
  const { report, now, signal } = run;
  const backends = await openBackends(run, environment);
  const record = await createLockRecord(run, verb);
  let wasHeld = false;
  try {
    return await withOperatorsLock({ backends, record, report, now, signal }, (locked) => {
      wasHeld = true;
      return work({ ...run, signal: locked });
    });
  } catch (error) {
    // A token that may not take the lock usually lacks more, and this lists all of it.
    if (!wasHeld && isFailure(error) && error.code === "infra/permission-denied")
      await askProviders(run, ({ manager }, own) => manager?.assertAccess(own));
    throw error;
  }
}

async function openBackends(
  run: PlatformRun,
  environment: LockedRun["environment"],
): Promise<readonly LockBackend[]> {
  const { castle, home, platform, store, signal } = run;
  const hypervisors = (await listShares(run)).flatMap(
    ({ provider, run: own }) => provider.createLock?.(own) ?? [],
  );
  const url = castle.gitops?.repository;
  if (url === undefined) return hypervisors;
  const endpoints = { repository: repositoryFromSpec(castle.gitops) };
  const { credentials } = await readGitAccess({ store, signal }, endpoints, { token: platform?.gitToken });
  const folder = home.operatorsLock;
  const git = await openGitBackend(castle.name, { url, folder, environment, credentials, signal });
  return [git, ...hypervisors];
}

async function createLockRecord({ castle, now }: PlatformRun, work: string): Promise<LockRecord> {
  const process = await identify(pid);
  if (process === undefined) throw new Error("cannot identify the current process");
  const since = now().toISOString();
  return {
    castle: castle.name,
    work,
    user: userName(),
    host: hostname(),
    process,
    since,
    renewed: since,
    mark: randomBytes(6).toString("hex"),
  };
}
