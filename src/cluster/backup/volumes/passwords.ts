import { run } from "../../../support/run.ts";
import { Secret } from "../../../support/secret.ts";
import { withResticAccess } from "./local-restic.ts";
import { isInitialized, readKeyFiles, type VolumeRepository, wrongKeyError } from "./repository.ts";
import { RESTIC_EXIT, resticError } from "./restic-errors.ts";

/** A restic on this machine, which needs no cluster. */
interface LocalRestic {
  readonly restic: string;
  readonly signal: AbortSignal;
}

/** Longer than restic waits for a lock. */
const TIMEOUT_MS = 180_000;

/**
 * Makes the repository's key open it, unless it does already or there is no repository yet.
 * @param known earlier passwords
 * @throws CastleError as `resticError`
 */
export async function addPassword(
  local: LocalRestic,
  repository: VolumeRepository,
  known: readonly Secret[],
): Promise<void> {
  if (!(await isInitialized(repository))) return;
  const files = await readKeyFiles(repository);
  const key = [repository.key, ...known].find((one) => files.some(({ open }) => open(one)));
  if (key === undefined) throw wrongKeyError(repository);
  if (key !== repository.key) await changeKeys(local, { ...repository, key }, ["add"], repository.key);
}

/** @returns the IDs of the passwords that stay besides the repository's key @throws CastleError as `resticError` */
export async function removePasswords(
  local: LocalRestic,
  repository: VolumeRepository,
  keys: readonly Secret[],
): Promise<readonly string[]> {
  const unknown = [];
  for (const { id, open } of await readKeyFiles(repository)) {
    if (open(repository.key) !== undefined) continue;
    if (keys.some(open)) await changeKeys(local, repository, ["remove", id]);
    else unknown.push(id.slice(0, 8));
  }
  return unknown;
}

async function changeKeys(
  { restic, signal }: LocalRestic,
  repository: VolumeRepository,
  args: readonly string[],
  input?: Secret,
): Promise<void> {
  const options = {
    signal,
    input: input?.reveal() ?? "",
    timeout: TIMEOUT_MS,
    accept: [1, ...Object.values(RESTIC_EXIT)],
  };
  // `unlock` removes only stale locks, such as that of a killed rotation.
  for (const command of [["unlock"], ["key", ...args, "--retry-lock=1m"]]) {
    const { exitCode, stderr } = await withResticAccess(repository, ({ env, flags }) =>
      run(restic, [...command, ...flags, "--no-cache"], { ...options, env }),
    );
    if (exitCode !== 0) throw resticError(repository, { exitCode, output: stderr });
  }
}
