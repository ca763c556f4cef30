import { setTimeout as delay } from "node:timers/promises";
import { expect, it } from "vitest";
import { mapLimit } from "./map-limit.ts";

it("all items are processed with limited concurrency, and returned in order", async () => {
  let now = 0;
  let most = 0;
  const times = [9, 1, 5, 1, 7, 1, 3];
  const done = await mapLimit(times, 3, async (time) => {
    now += 1;
    most = Math.max(most, now);
    await delay(time);
    now -= 1;
    return time;
  });
  expect({ done, most }).toEqual({ done: times, most: 3 });
});

it("no item is started after a failure", async () => {
  const begun: number[] = [];
  const work = async (item: number) => {
    begun.push(item);
    if (item === 1) throw new Error("no");
    await delay(item);
  };
  await expect(mapLimit([1, 10, 2, 3], 2, work)).rejects.toThrow("no");
  await delay(30);
  expect(begun).toEqual([1, 10]);
});
