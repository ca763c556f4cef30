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

test("a run that has failed does not begin to wait for them", async () => {
  const { run, abort } = await startRun();
  abort();
  await expect(run.infrastructure.platform()).rejects.toMatchObject({ code: "command/interrupted" });
});
