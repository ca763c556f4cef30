import { mkdir, mkdtemp, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { execa } from "execa";
import { describe, expect, it, onTestFinished } from "vitest";
import { killAtSteps } from "../fixtures/kill-command.ts";
import { selectMoments } from "../fixtures/sampling.ts";

const MOMENTS = Array.from({ length: 23 }, (_, moment) => moment);
const select = (env: NodeJS.ProcessEnv, seed = 1) => MOMENTS.filter(selectMoments(env, seed));

describe("selectMoments", () => {
  it("selects every fifth moment by default, starting from the seed", () => {
    expect(select({})).toEqual([1, 6, 11, 16, 21]);
    expect(select({ CASTLE_TEST_FULL: "0", CASTLE_TEST_MOMENTS: "" }, 1234)).toEqual([4, 9, 14, 19]);
  });

  it("selects each moment once in five consecutive seeds", () => {
    const selected = [8, 9, 10, 11, 12].flatMap((seed) => select({}, seed));
    expect(selected.toSorted((one, other) => one - other)).toEqual(MOMENTS);
  });

  it("selects all moments in a full run", () => {
    expect(select({ CASTLE_TEST_FULL: "1" })).toEqual(MOMENTS);
  });

  it("selects exactly the moments in CASTLE_TEST_MOMENTS, also in a full run", () => {
    expect(select({ CASTLE_TEST_MOMENTS: "2,9,20-30", CASTLE_TEST_FULL: "1" })).toEqual([2, 9, 20, 21, 22]);
  });

  it.each([
    ["CASTLE_TEST_MOMENTS", "all"],
    ["CASTLE_TEST_MOMENTS", "7-4"],
    ["CASTLE_TEST_MOMENTS", "1,"],
    ["CASTLE_TEST_FULL", "yes"],
  ])("rejects %s=%s", (name, value) => {
    expect(() => select({ [name]: value })).toThrow(`${name} is "${value}"`);
  });
});

/** Writes a journal of four steps. Each of the first runs stops after a line, and waits to be killed. */
const COMMAND = `
const { writeFileSync, appendFileSync } = require("node:fs");
const [folder, run, stop] = process.argv.slice(1);
const lines = ["a", "b", "c", "d"].flatMap((id) => ["started", "finished"].map((type) => ({ type, id })));
const written = stop === undefined ? lines : lines.slice(0, Number(stop) + 1);
appendFileSync(folder + "/runs", written.length + " ");
writeFileSync(folder + "/journal/" + run, written.map((line) => JSON.stringify(line) + "\\n").join(""));
if (stop !== undefined) setTimeout(() => process.exit(1), 60_000);
`;

async function prepareCommand(...stops: readonly number[]) {
  const home = await mkdtemp(join(tmpdir(), "castle-kills-"));
  onTestFinished(() => rm(home, { recursive: true }));
  await mkdir(join(home, "journal"));
  let runs = 0;
  const start = () => {
    const args = [runs, ...stops.slice(runs, runs + 1)].map(String);
    runs += 1;
    return execa(process.execPath, ["-e", COMMAND, home, ...args], { reject: false });
  };
  return { home, start, keep: () => undefined, outputs: [] };
}

describe("killAtSteps", () => {
  it("kills a command once at each selected moment, and returns the unselected moments too", async () => {
    const command = await prepareCommand(1, 6);
    const checks: string[] = [];
    const steps = await killAtSteps(
      command,
      ["up"],
      async (text) => void checks.push(text),
      selectMoments({}, 1),
    );
    expect(checks).toEqual(["after a kill at finished a", "after a kill at started d"]);
    expect(steps.slice(0, 3)).toEqual(["started a", "finished a", "started b"]);
    expect(await readFile(join(command.home, "runs"), "utf8")).toBe("2 7 8 ");
  });

  it("fails if the selection contains none of the command's moments", async () => {
    const killing = killAtSteps(await prepareCommand(), ["up"], undefined, (moment) => moment > 20);
    await expect(killing).rejects.toThrow("up was killed at none of its");
  });
});
