import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pid } from "node:process";
import { afterEach, beforeEach, expect, it } from "vitest";
import { fortress } from "../../../test/fixtures/talos/castle.ts";
import { openJournal } from "../../support/journal/journal.ts";
import { homeOf } from "../../formats/home/paths.ts";
import { createRunReader } from "./dashboard-runs.ts";

let folder: string;
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), "castle-runs-"));
});
afterEach(() => rm(folder, { recursive: true }));

const now = () => new Date();
const begin = (verb: string, begun: Date, id = pid) =>
  openJournal({
    folder: homeOf(folder, fortress.name).journal,
    verb,
    castle: fortress.name,
    pid: id,
    now: () => begun,
  });

it("a run counts as running only while its own process lives, not another with the same PID", async () => {
  const hourAgo = new Date(Date.now() - 3_600_000);
  begin("upgrade", hourAgo);
  const begun = new Date();
  begin("reset", begun, 2 ** 22 + 1);
  const journal = begin("up", begun);
  const read = createRunReader();
  const context = { castle: fortress, folder, now };
  const runs = await read(context);
  expect(Object.fromEntries(runs.map(({ verb, state }) => [verb, state]))).toEqual({
    up: "running",
    reset: "killed",
    upgrade: "killed",
  });
  expect(await read(context)).toBe(runs);
  journal.end("done");
  expect((await read(context)).find(({ verb }) => verb === "up")).toMatchObject({ state: "done" });
});
