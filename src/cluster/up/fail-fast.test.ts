import { setTimeout as delay } from "node:timers/promises";
import { expect, test } from "vitest";
import { fakeCastles } from "../../../test/fixtures/talos/fake-castle.ts";
import { failFast } from "./fail-fast.ts";

const createCastle = fakeCastles();
const compileForever = () => new Promise<never>(() => undefined);

async function startRun() {
  const { run } = await createCastle(() => undefined);
  return failFast({ ...run, infrastructure: { ...run.infrastructure, platform: compileForever } });
}

test("a failure is reported while the platform's parts are still compiling", async () => {
  const { run, all } = await startRun();
  const etcd = Promise.reject(new Error("etcd did not start"));
  await expect(all(run.infrastructure.platform(), etcd)).rejects.toThrow("etcd did not start");
});

test("an aborted run does not wait for the platform's parts", async () => {
  const { run, all } = await startRun();
  await expect(all(Promise.reject(new Error("failed")))).rejects.toThrow("failed");
  await expect(run.infrastructure.platform()).rejects.toMatchObject({ code: "command/interrupted" });
});

test("a phase starts after those that it needs, with their results, and others run meanwhile", async () => {
  const { after, all } = await startRun();
  const order: string[] = [];
  const quick = after([], () => order.push("quick"));
  const slow = after([], () => quick.then(() => delay(5)).then(() => "slow"));
  void after([slow, quick], (result) => order.push(`after ${result}`));
  void after([quick], () => order.push("beside"));
  await all();
  expect(order).toEqual(["quick", "beside", "after slow"]);
});

test("a failed phase cancels the running ones, skips the later ones, and is the error of the run", async () => {
  const { run, after, all } = await startRun();
  const events: string[] = [];
  void after([], () =>
    delay(60_000, undefined, { signal: run.signal }).finally(() => events.push("canceled")),
  );
  const failed = after([], () => Promise.reject(new Error("first")));
  void after([failed], () => events.push("started"));
  await expect(all()).rejects.toThrow("first");
  expect(events).toEqual(["canceled"]);
});
