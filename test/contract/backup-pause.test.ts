import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { describe, expect, it, vi } from "vitest";
import { whilePaused } from "../../src/cluster/backup/volumes/point-in-time/pause.ts";
import { WatchedClaim } from "../../src/cluster/backup/volumes/point-in-time/watched-claim.ts";
import { MAX_PAUSE_MS } from "../../src/cluster/backup/volumes/point-in-time/writers.ts";
import { part } from "../fixtures/parts.ts";
import { count, expectOneMoment, MB, shell } from "./backup/moment-files.ts";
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

const spread = (file: string) => [0, 10 * MB, 20 * MB].map((at) => [`data/${file}`, at] as const);

describe("a pause", () => {
  it("covers the writers of a file share on all nodes", { timeout: 300_000 }, async () => {
    const node = await openMomentNode(restic);
    await shell(node.claims, "mkdir data");
    await node.start("one", count(spread("one")), ["data"]);
    await node.start("two", count(spread("two")), ["data"], { node: "w2" });
    const { held } = await node.backUp(() => ({ isShare: true }));
    expect(held).toMatchObject([{ consistency: { pointInTime: true, pausedMs: expect.any(Number) } }]);
    const restored = await node.restore(held);
    for (const file of ["one", "two"]) await expectOneMoment(restored, spread(file));
  });

  it("is repeated without a claim that has used it up", { timeout: 300_000 }, async () => {
    const node = await openMomentNode(restic);
    await shell(node.claims, "mkdir large small; truncate -s 20M large/db");
    const places = [0, 2 * MB].map((at) => ["small/db", at] as const);
    await node.start("small", count(places), ["small"]);
    await node.start("large", count([["large/db", 0]]), ["large"]);
    const request = Object.getOwnPropertyDescriptor(WatchedClaim.prototype, "request")?.value;
    vi.spyOn(WatchedClaim.prototype, "request").mockImplementation(async function (
      this: WatchedClaim,
      ...args
    ) {
      if (this.name === "shop/large" && (await node.isFrozen("large"))) await delay(MAX_PAUSE_MS + 500);
      return request.apply(this, args);
    });
    const { held } = await node.backUp();
    expect(held).toMatchObject([
      { claim: "shop/large", consistency: { pointInTime: false, reason: expect.stringContaining("5 s") } },
      { claim: "shop/small", consistency: { pointInTime: true } },
    ]);
    await expectOneMoment(await node.restore(held), places);
  });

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
