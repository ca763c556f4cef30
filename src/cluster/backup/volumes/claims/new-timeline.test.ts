import { mkdir, readdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { execa } from "execa";
import { expect, it } from "vitest";
import { writeFolder } from "../../../../../test/fixtures/doctor-files.ts";
import { createFolderStorage } from "../../../../clients/storage/folder.ts";
import { buildNewTimeline, reserveTimeline } from "./new-timeline.ts";

it("never gives a database the same timeline twice, whatever its Cluster remembers", async () => {
  const place = { storage: createFolderStorage(writeFolder({})), castle: "home" };
  const timelines: number[] = [];
  for (const latest of [3, 3, 0, 495]) timelines.push(await reserveTimeline(place, "db/pg", latest));
  expect(timelines).toEqual([100, 200, 300, 600]);
  expect(await reserveTimeline(place, "db/other", 1)).toBe(100);
});

it("skips the earlier timelines, fetches no WAL, and keeps the last segment out of the archive", async () => {
  const [cwd, segment] = [writeFolder({}), "000000010000000000000004"];
  const command = /^restore_command = '(.*)'$/m.exec(buildNewTimeline(200))?.[1] ?? "";
  await mkdir(join(cwd, "pg_wal/archive_status"), { recursive: true });
  await writeFile(join(cwd, "pg_wal", segment), "");
  const isRestored = async (file: string) => {
    const script = command.replaceAll(/%[fp%]/g, (key) => ({ "%f": file, "%p": "target" })[key] ?? "%");
    return !(await execa("sh", ["-c", script], { cwd, reject: false })).failed;
  };
  for (const name of ["00000002", "00000064", "000000C7"])
    expect(await isRestored(`${name}.history`)).toBe(true);
  for (const name of ["000000C8.history", segment, "000000010000000000000005"])
    expect(await isRestored(name)).toBe(false);
  expect(await readdir(join(cwd, "pg_wal/archive_status"))).toEqual([`${segment}.done`]);
});
