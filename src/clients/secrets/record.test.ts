import { mkdir, writeFile } from "node:fs/promises";
import { beforeEach, expect, it } from "vitest";
import { z } from "zod";
import { createComputer, createRoot, FIRST, locate } from "../../../test/fixtures/checkouts.ts";
import { openSecretStore } from "../../cluster/context/secret-store.ts";
import { homeOf } from "../../cluster/infrastructure/home.ts";
import { assertNoCaRotation } from "../../cluster/infrastructure/ca-rotation.ts";
import { EMPTY_LEDGER, readLedger } from "../../cluster/infrastructure/ledger/ledger.ts";
import { assertUpMayResume, markRestoreFinished } from "../../cluster/infrastructure/ledger/unfinished.ts";
import { readProgress } from "../../features/rotate/progress.ts";

beforeEach(createRoot);

async function open() {
  const computer = await createComputer("one");
  await computer.put(FIRST);
  const context = await computer.load();
  const run = { ...context, home: homeOf(context.folder, "fort"), store: openSecretStore(context) };
  return { computer, run };
}

type Run = Awaited<ReturnType<typeof open>>["run"];

const READERS = {
  "begun-restore": assertUpMayResume,
  "ca-rotation": assertNoCaRotation,
  "begun-rotation-s3": ({ store }: Run) => readProgress(store, "s3", z.object({ old: z.string() })),
};

it.each(Object.entries(READERS))(
  "an unreadable %s is refused until it is rolled back",
  async (name, read) => {
    const { computer, run } = await open();
    const [{ id }] = (await computer.run("history")).versions;
    for (const value of ['{"key":"hunter2', '{"key":"hunter2"}', "[]", "null"]) {
      await computer.put({ [name]: value });
      const error: unknown = await read(run).catch((thrown: unknown) => thrown);
      expect(error).toMatchObject({ code: "lifecycle/unfinished", message: expect.stringContaining(name) });
      expect(String(error)).not.toContain("hunter2");
    }
    expect(await computer.run(`rollback ${id} ${name} --yes`)).toMatchObject({ entries: [name] });
    await expect(read(run)).resolves.toBeUndefined();
  },
);

it("a restore or rebuild replaces the unreadable record of a restore", async () => {
  const { computer, run } = await open();
  await computer.put({ "begun-restore": "{" });
  await assertUpMayResume({ ...run, isRestore: true });
  await markRestoreFinished(run);
  await expect(assertUpMayResume(run)).resolves.toBeUndefined();
});

it("only a missing ledger is empty", async () => {
  const [missing, cut, folder] = [locate("missing"), locate("cut"), locate("folder")];
  await writeFile(cut, '{"version":1,"unfinished":');
  await mkdir(folder);
  expect(await readLedger({ ledger: missing })).toEqual(EMPTY_LEDGER);
  for (const ledger of [cut, folder])
    await expect(readLedger({ ledger })).rejects.toMatchObject({ code: "lifecycle/unfinished" });
});
