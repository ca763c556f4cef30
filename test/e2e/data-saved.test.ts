import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { CastleCommand } from "./castle-command.ts";
import { Counter } from "./data/counter.ts";
import { stopAfterFailure } from "./one-castle.ts";
import { killCommand } from "../fixtures/kill-command.ts";
import { canRunLab } from "../fixtures/parts.ts";

const WORKER = "t-saved-worker-1";
const REPLACE = ["replace", WORKER, "--yes"];
const REBUILD = ["rebuild", "--yes"];
const DOWN = ["down", "--yes"];

describe.skipIf(!canRunLab)("without a backup section or a backup, every acknowledged write", () => {
  let castle: CastleCommand;
  let counter: Counter;

  /** Prints how long the commands took, and how long the application was down. */
  const run = async (...commands: readonly string[][]) => {
    const [before, start] = [await counter.read(), performance.now()];
    for (const command of commands) await castle.run(...command);
    const seconds = Math.round((performance.now() - start) / 1000);
    const { acknowledged, lost, downtime } = await counter.read(before);
    console.log(`${commands.map(([name]) => name).join(", ")}: ${seconds} s, down for ${downtime} s`);
    return { hasWritten: acknowledged > before.acknowledged, lost };
  };

  beforeAll(async () => {
    castle = await CastleCommand.prepare("t-saved");
    counter = new Counter(castle);
    await castle.spec(`nodes: { controlPlanes: { count: 1 }, workers: { count: 1 } }
storage: { size: 2GiB }
bootstrap: [{ manifests: ["@${await counter.define(WORKER)}"] }]
`);
    await castle.run("up");
  });
  afterAll(() => castle.remove());

  stopAfterFailure();

  it.each([[[REPLACE]], [[REBUILD]], [[DOWN, ["up"]]]])("survives %j", async (commands) => {
    expect(await run(...commands)).toEqual({ hasWritten: true, lost: [] });
  });

  it.each([
    ["finished volume-stop", REPLACE, [REPLACE]],
    [`finished node-${WORKER}`, REPLACE, [REPLACE]],
    ["finished wipe", REBUILD, [REBUILD]],
    ["started machines", DOWN, [DOWN, ["up"]]],
  ])("survives a kill after %s of %j", async (moment, killed, commands) => {
    const before = await counter.read();
    expect((await killCommand(castle, killed, moment)).at).toBeDefined();
    for (const command of commands) await castle.run(...command);
    expect((await counter.read(before)).lost).toEqual([]);
  });
});
