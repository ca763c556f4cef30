import { mkdir, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { CastleCommand, removeLab } from "../e2e/castle-command.ts";

/** A cluster that several scenarios use, one after another. */
export interface SharedCluster {
  readonly name: string;
  /** Later scenarios get the `castle.env` that it leaves. */
  readonly create: (castle: CastleCommand) => Promise<unknown>;
}

interface State {
  readonly env: Record<string, string>;
  /** The scenario that failed or was interrupted. */
  readonly unfinished?: string;
}

/** Its folder has a fixed name, so that a scenario in another process finds it. */
export function openCluster(name: string): CastleCommand {
  return new CastleCommand(join(tmpdir(), `castle-shared-${name}`), name);
}

const locateState = ({ folder }: CastleCommand) => join(folder, "scenario.json");

export async function readState(castle: CastleCommand): Promise<State | undefined> {
  return readFile(locateState(castle), "utf8").then(JSON.parse, () => undefined);
}

export function writeState(castle: CastleCommand, state: State): Promise<void> {
  return writeFile(locateState(castle), JSON.stringify(state), { mode: 0o600 });
}

/** A retry gets the cluster as its failure left it. Any other scenario needs a new one after a failure. */
export function canAttach(state: State | undefined, scenario: string): state is State {
  return state !== undefined && (state.unfinished ?? scenario) === scenario;
}

/** Replaces whatever has this cluster's name with an empty folder. */
export async function clearCluster(castle: CastleCommand): Promise<void> {
  await removeCluster(castle.name);
  await mkdir(castle.folder, { mode: 0o700 });
}

/** @throws Error if anything of its lab is left; the folder stays then, because machines may still use it */
export async function removeCluster(name: string): Promise<void> {
  const castle = openCluster(name);
  await removeLab(name);
  const left = (await castle.findLeftovers({ name })).filter(({ kind }) => kind !== "state");
  if (left.length > 0) throw new Error(`left behind in ${castle.folder}: ${JSON.stringify(left)}`);
  await rm(castle.folder, { recursive: true, force: true });
}
