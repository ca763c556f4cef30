import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { describe, expect, it } from "vitest";
import { whilePaused } from "../../src/cluster/backup/volumes/point-in-time/pause.ts";
import { part } from "../fixtures/parts.ts";
import { openMomentNode } from "./backup/moment-node.ts";

const restic = await part("restic");

const pause = async (
  limitMs: number,
  work: (node: Awaited<ReturnType<typeof openMomentNode>>) => Promise<unknown>,
) => {
  const node = await openMomentNode(restic);
  await node.start("db", "console.log(1); setInterval(() => {}, 1000)", ["data"]);
  const writer = {
    name: "shop/db",
    uid: "db",
    node: "w1",
    claims: [],
    exemption: undefined,
    limitMs,
    probePeriodMs: 0,
  };
  const seen: boolean[] = [];
  const result = await whilePaused(node.pods, { writers: [writer], limitMs }, async () => {
    seen.push(await node.isFrozen("db"));
    return work(node);
  }).then(
    ({ result }) => result,
    () => "failed",
  );
  return { result, frozen: [...seen, await node.isFrozen("db")] };
};

const kill = async ({ cgroup }: { readonly cgroup: string }) => {
  for (const id of (await readFile(join(cgroup, "cgroup.procs"), "utf8")).trim().split("\n"))
    process.kill(Number(id), "SIGKILL");
  return delay(3_000, "done");
};

describe("a pause", () => {
  it("ends with the work", async () => {
    expect(await pause(60_000, async () => "done")).toEqual({ result: "done", frozen: [true, false] });
  });

  it("ends at its limit, and then has no result", async () => {
    expect(await pause(1_000, () => delay(3_000, "done"))).toEqual({
      result: undefined,
      frozen: [true, false],
    });
  });

  it("ends if the process that holds it is killed", async () => {
    expect(await pause(60_000, kill)).toEqual({ result: "failed", frozen: [true, false] });
  });
});
