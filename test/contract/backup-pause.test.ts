import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { describe, expect, it } from "vitest";
import { whilePaused } from "../../src/cluster/backup/volumes/point-in-time/pause.ts";
import { part } from "../fixtures/parts.ts";
import { openMomentNode } from "./backup/moment-node.ts";

const restic = await part("restic");

const IDLE = "console.log(1); setInterval(() => {}, 1000)";
const WRITER = {
  name: "shop/db",
  uid: "db",
  node: "w1",
  claims: [],
  exemption: undefined,
  limitMs: 0,
  probePeriodMs: 0,
};

const pause = async (
  limitMs: number,
  work: (node: Awaited<ReturnType<typeof openMomentNode>>) => Promise<unknown>,
) => {
  const node = await openMomentNode(restic);
  await node.start("db", IDLE, ["data"]);
  const seen: boolean[] = [];
  const result = await whilePaused(node.pods, { writers: [WRITER], limitMs }, async () => {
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

  it("ends as soon as its connection does", async () => {
    const node = await openMomentNode(restic);
    await node.start("db", IDLE, ["data"]);
    const request = { writers: [WRITER], limitMs: 600_000 };
    await expect(whilePaused(node.pods, request, () => Promise.reject(new Error("lost")))).rejects.toThrow(
      "lost",
    );
    await expect.poll(() => node.isFrozen("db"), { timeout: 5_000 }).toBe(false);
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
