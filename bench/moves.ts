import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { ignoreFailure } from "../src/support/errors/failure.ts";
import { labFolders } from "../src/lab/folders.ts";
import { poll } from "../src/support/poll.ts";
import { COMMAND_INTERVAL_MS } from "../test/e2e/castle-command.ts";
import { restartHost } from "../test/e2e/host-restart.ts";
import { prepareByHand, castlePlace, warmPageCache } from "./alternating.ts";
import { BENCH, BENCH_SPEC, type CastlePlace, castle, removeCastle, parseUpTimes } from "./create-castle.ts";
import { withCleanup } from "./ending.ts";
import { createByHand } from "./create-by-hand.ts";
import type { Bench, Measurement, Section } from "./section.ts";

interface Moves {
  readonly replaced: number;
  readonly reset: number;
  /** Until five nodes are Ready. */
  readonly rebuilt: number;
  /** The whole command: all of etcd votes. */
  readonly rebuiltVoters: number;
  readonly shifted: number;
  /** From `castle lab up` after a restart of the host, until `castle health` is green. */
  readonly returned: number;
}

/** How long reset, rebuild, shift, replace and the return after a restart of the host take, against five Ready nodes by hand. */
export const movesSection: Section = {
  name: "moves",
  title: "Reset, rebuild, shift, replace, restart of the host",
  measure: (bench) => {
    const place = castlePlace(bench);
    return withCleanup(
      () => measured(bench, place),
      async () => {
        await removeCastle(place);
      },
    );
  },
};

async function measured(bench: Bench, place: CastlePlace): Promise<readonly Measurement[]> {
  const { folder, runs, readyByHand, signal, tell } = bench;
  const hand = await prepareByHand(bench);
  const byHand = readyByHand.slice(-runs);
  const moves: Moves[] = [];
  for (let count = 1; count <= runs; count += 1) {
    await warmPageCache(folder, signal);
    const ready = (byHand[count - 1] ??= (await createByHand(hand)).ready);
    const once = await movesOnce(place);
    moves.push(once);
    tell(
      `${count} of ${runs}: replaced ${once.replaced.toFixed(1)} s, reset ${once.reset.toFixed(1)} s, rebuilt ${once.rebuilt.toFixed(1)} s, shifted ${once.shifted.toFixed(1)} s, back ${once.returned.toFixed(1)} s; by hand ${ready.toFixed(1)} s`,
    );
  }
  const both = (what: string, key: keyof Moves, wanted?: string): Measurement => ({
    what,
    unit: "s",
    values: moves.map((once) => once[key]),
    byHand,
    ...(wanted === undefined ? {} : { wanted }),
  });
  return [
    both("a dead control plane", "replaced", "replaced; aim 45 s"),
    both("five nodes reset", "reset", "aim 15 s"),
    both("five nodes rebuilt, until they are Ready", "rebuilt", "aim 60 s"),
    both("  until all etcd members vote", "rebuiltVoters"),
    both("five nodes shifted", "shifted", "aim 75 s"),
    both("healthy after a restart of the host", "returned"),
  ];
}

/** On one castle of five nodes, one after the other. */
async function movesOnce(place: CastlePlace): Promise<Moves> {
  await mkdir(place.folder, { recursive: true, mode: 0o700 });
  await writeFile(join(place.folder, "castle.yaml"), BENCH_SPEC);
  await castle(place, ["up"]);
  await castle(place, ["lab", "power", "cut", `${BENCH}-cp-2`]);
  const replaced = await timed(place, ["replace", `${BENCH}-cp-2`, "--yes"]);
  const { rebuilt, rebuiltVoters } = await rebuild(place);
  const shifted = await timed(place, ["shift", "--to", "192.168.1.221", "--yes"]);
  const returned = await comeBack(place);
  const reset = await timed(place, ["reset", "--yes"]);
  await removeCastle(place);
  return { replaced, reset, rebuilt, rebuiltVoters, shifted, returned };
}

async function comeBack(place: CastlePlace): Promise<number> {
  await restartHost(labFolders(join(place.folder, "labs"), BENCH));
  const begin = performance.now();
  await castle(place, ["lab", "up"]);
  await poll(() => castle(place, ["health"]).catch(ignoreFailure), {
    interval: COMMAND_INTERVAL_MS,
    timeout: 300_000,
    signal: place.signal,
    onTimeout: () => new Error("the cluster is not healthy after a restart of the host"),
  });
  return (performance.now() - begin) / 1000;
}

async function rebuild(place: CastlePlace): Promise<Pick<Moves, "rebuilt" | "rebuiltVoters">> {
  const begin = performance.now();
  const { stdout } = await castle(place, ["rebuild", "--yes", "-o", "json"]);
  const rebuiltVoters = (performance.now() - begin) / 1000;
  const { total, ready } = parseUpTimes(stdout);
  return { rebuilt: rebuiltVoters - (total - ready) / 1000, rebuiltVoters };
}

/** Seconds of the whole command, its own start included. */
async function timed(place: CastlePlace, args: readonly string[]): Promise<number> {
  const begin = performance.now();
  await castle(place, args);
  return (performance.now() - begin) / 1000;
}
