import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { expect } from "vitest";
import type { LiveVolume } from "../../../src/cluster/backup/volumes/point-in-time/live-volume.ts";
import { run } from "../../../src/support/run.ts";

export const shell = async (cwd: string, script: string) =>
  (await run("bash", ["-ec", script], { cwd })).stdout;

/** Everything that a restore preserves, for each entry. */
export const describeTree = (folder: string) =>
  shell(
    folder,
    String.raw`export LC_ALL=C
    { find . -mindepth 1 \( -type d -printf '%p %m %U %G %T@\n' -o -printf '%p %y %m %U %G %T@ %s %n %l\n' \)
      find . -type f -exec sha256sum {} +; find . -mindepth 1 -exec getfattr -hd {} + | paste -s; } | tr '\t' '\n' | sort | cat -v`,
  );

/** Runs a script in the claim's folder right after its first read. */
export function changeAfterRead(folder: string, script: string) {
  let isFirst = true;
  return ({ read }: LiveVolume) => ({
    read: async () => {
      const held = await read();
      if (isFirst) await shell(folder, script);
      isFirst = false;
      return held;
    },
  });
}

/** Writes 1, 2, 3… to each place in turn, so at any moment they descend by at most one. */
export const count = (places: readonly (readonly [string, number])[]) => `
const places = ${JSON.stringify(places)}.map(([path, at]) => [fs.openSync(path, fs.constants.O_RDWR | fs.constants.O_CREAT), at]);
for (let next = 1; ; next += 1) {
  for (const [file, at] of places) fs.writeSync(file, String(next).padStart(12), at);
  if (next === 1) fs.writeSync(1, "started");
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1);
}`;

export async function expectOneMoment(folder: string, places: readonly (readonly [string, number])[]) {
  const numbers = await Promise.all(
    places.map(async ([path, at]) =>
      Number((await readFile(join(folder, path))).toString("latin1", at, at + 12)),
    ),
  );
  const [first = 0] = numbers;
  expect(first).toBeGreaterThan(1);
  expect(numbers).toEqual(
    numbers.map((number) => Math.min(first, Math.max(first - 1, number))).toSorted((a, b) => b - a),
  );
}

export const MB = 1_000_000;
