import { createReadStream } from "node:fs";
import { readdir } from "node:fs/promises";
import { join } from "node:path";
import { parseSpec } from "../src/spec/parse.ts";
import {
  BENCH_SPEC,
  type CastlePlace,
  type CastleTimes,
  removeCastle,
  createCastle,
} from "./create-castle.ts";
import { withCleanup } from "./ending.ts";
import { type HandPlace, prepareHandPlace } from "./hand-place.ts";
import { type HandTimes, createByHand } from "./create-by-hand.ts";
import type { Bench } from "./section.ts";

/** The times of castle and of the script, run by run. */
export interface AlternatingTimes {
  readonly product: readonly CastleTimes[];
  readonly byHand: readonly HandTimes[];
}

/** Creates a castle of this spec and five nodes by hand in turn, from the same parts, with the page cache warm. */
export async function createAlternately(bench: Bench, spec: string): Promise<AlternatingTimes> {
  const castle = castlePlace(bench);
  return withCleanup(
    () => createInTurn(bench, castle, spec),
    async () => {
      await removeCastle(castle);
    },
  );
}

/** Creates one castle of this spec, and takes it away. */
export async function createOnce(
  bench: Bench,
  spec: string,
  other: Partial<CastlePlace> = {},
): Promise<CastleTimes> {
  const castle = { ...castlePlace(bench), ...other };
  return withCleanup(
    () => createCastle(castle, spec),
    async () => {
      await removeCastle(castle);
    },
  );
}

/** Where castle creates its own. */
export function castlePlace({ folder, installation, signal }: Bench): CastlePlace {
  return { program: join(installation, "bin/castle.js"), folder: join(folder, "castle"), signal };
}

async function createInTurn(bench: Bench, castle: CastlePlace, text: string): Promise<AlternatingTimes> {
  const { folder, runs, signal, tell } = bench;
  const hand = await prepareByHand(bench);
  const product: CastleTimes[] = [];
  const byHand: HandTimes[] = [];
  for (let count = 1; count <= runs; count += 1) {
    await warmPageCache(folder, signal);
    byHand.push(await createByHand(hand));
    tell(`${count} of ${runs}: by hand: ${formatTimes(byHand.at(-1))}`);
    await warmPageCache(folder, signal);
    product.push(await createCastle(castle, text));
    tell(`${count} of ${runs}: castle: ${formatTimes(product.at(-1))}`);
  }
  bench.readyByHand.push(...byHand.map(({ ready }) => ready));
  return { product, byHand };
}

export function formatTimes(times: (HandTimes & { readonly pages?: number }) | undefined): string {
  if (times === undefined) return "";
  const page = times.pages === undefined ? "" : `, page ${times.pages.toFixed(1)} s`;
  return `API ${times.api.toFixed(1)} s, Ready ${times.ready.toFixed(1)} s${page}`;
}

/** The scripts with the same five nodes. */
export async function prepareByHand({ installation, store, folder, signal }: Bench): Promise<HandPlace> {
  const spec = parseSpec(BENCH_SPEC, "castle.yaml");
  if ("problems" in spec) throw new Error(spec.problems.map(({ message }) => message).join("; "));
  const scripts = join(installation, "bench/by-hand");
  return prepareHandPlace({ store, castle: spec.castle, scripts, folder: join(folder, "hand"), signal });
}

/** Reads the root file system and the images, which castle and the script share by hard links. */
export async function warmPageCache(root: string, signal: AbortSignal): Promise<void> {
  for (const name of ["hand/rootfs", "hand/registry"]) {
    const entries = await readdir(join(root, name), { recursive: true, withFileTypes: true });
    for (const entry of entries.filter((candidate) => candidate.isFile())) {
      for await (const _ of createReadStream(join(entry.parentPath, entry.name), { highWaterMark: 1 << 20 }))
        signal.throwIfAborted();
    }
  }
}
