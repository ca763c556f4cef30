import { onTestFinished, vi } from "vitest";
import { openStoredBackup } from "../../src/cluster/backup/files/rotated-secrets.ts";
import { findBackup, readBackup } from "../../src/cluster/backup/find-backups.ts";
import { loadUserIdentity } from "../../src/cluster/secrets/secret-store.ts";
import { planTwin, type Twin, withTwin } from "../../src/features/rehearsal/twin.ts";
import type { CastleCommand } from "./castle-command.ts";
import { loadContext } from "./next-patch.ts";

export const TWIN_OPTIONS = { command: "test", timeout: undefined, installTools: false };

/** What `planTwin` needs for all volumes of the newest backup. */
export async function requestTwin(castle: CastleCommand) {
  // The lab's daemon inherits the environment of this process.
  for (const [name, value] of Object.entries(castle.environment)) vi.stubEnv(name, value);
  onTestFinished(() => void vi.unstubAllEnvs());
  const context = await loadContext(castle);
  const location = await findBackup(context, "newest", undefined);
  const identity = await loadUserIdentity(context, location.name);
  const backup = await openStoredBackup(location, await readBackup(location), identity);
  return { context, request: { backup, storage: location.storage, volumes: ["*/*"], hint: "" } };
}

/** Runs work on that twin, within the test's process. */
export async function onTwin<T>(castle: CastleCommand, work: (twin: Twin) => Promise<T>): Promise<T> {
  const { context, request } = await requestTwin(castle);
  return withTwin(context, await planTwin(context, request), TWIN_OPTIONS, work);
}
