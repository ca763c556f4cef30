import { rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { CastleError } from "../../support/errors/castle-error.ts";
import { exists } from "../../support/exists.ts";
import { findLockHolder } from "../../support/process-lock.ts";
import type { CastleHome } from "../../formats/home/paths.ts";

type Home = Pick<CastleHome, "folder" | "lock">;

const pauseFile = ({ folder }: Pick<Home, "folder">) => join(folder, "upgrade-pause");

/**
 * Requests that the upgrade running on this machine stop before it touches the next node or component.
 * @throws CastleError command/usage if none runs
 */
export async function requestPause(home: Home): Promise<void> {
  const holder = await findLockHolder(home.lock);
  if (holder?.work !== "upgrade") {
    throw new CastleError("command/usage", {
      message: "No upgrade of this cluster is running on this machine",
      hint: "castle events shows what ran last",
    });
  }
  await writeFile(pauseFile(home), "", { mode: 0o600 });
}

/** Called when an upgrade starts: a request to an earlier one does not count. */
export async function forgetPause(home: Home): Promise<void> {
  await rm(pauseFile(home), { force: true });
}

/** Called while all nodes are in service. @throws CastleError command/interrupted */
export async function assertNotPaused(home: Home): Promise<void> {
  if (!(await exists(pauseFile(home)))) return;
  await forgetPause(home);
  throw new CastleError("command/interrupted", {
    message: "The upgrade is paused, and all nodes are in service",
    hint: "run the same castle upgrade again to resume",
  });
}
