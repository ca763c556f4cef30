import { mkdtemp, readdir, rm, utimes } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { createFolderStorage } from "../../../clients/storage/folder.ts";
import { Secret } from "../../../support/secret.ts";
import { listIds } from "./repository.ts";
import { RESTIC_EXIT, resticError } from "./restic-errors.ts";
import { readWriters, recordHost, retryLocked } from "./restic-locks.ts";

it.each([
  ["340.5ms", 1],
  ["29m59.9s", 1],
  ["30m0.1s", 0],
  ["2h0m3s", 0],
])("another cluster's lock that was created %s ago leaves %d", async (age, left) => {
  const folder = await mkdtemp(join(tmpdir(), "castle-locks-"));
  onTestFinished(() => rm(folder, { recursive: true }));
  const repository = { storage: createFolderStorage(folder), castle: "fort", key: new Secret("key") };
  await repository.storage.write(`fort.volumes/locks/${"a".repeat(64)}`, Buffer.of());
  await recordHost({ repository, writer: "drill" }, "mover-x7k2p");
  const output = `repository is already locked by PID 7 on mover-x7k2p by root (UID 0, GID 0)
lock was created at 2027-01-04 03:00:00 (${age} ago)
storage ID aaaaaaaa`;
  const skipped: string[] = [];
  const result = retryLocked(
    { repository, writer: "pve" },
    { hasEnded: async () => true, unlock: async (hosts) => skipped.push(...hosts) },
    () => Promise.reject(resticError(repository, { exitCode: RESTIC_EXIT.locked, output })),
  );
  await expect(result).rejects.toMatchObject({ code: "backup/locked" });
  expect([(await listIds(repository, "locks")).length, skipped.length]).toEqual([left, left]);
});

it.each([
  [6, true],
  [8, false],
])("another host's backup that began %d days ago counts as running: %s", async (days, isOtherRunning) => {
  const folder = await mkdtemp(join(tmpdir(), "castle-locks-"));
  onTestFinished(() => rm(folder, { recursive: true }));
  const repository = { storage: createFolderStorage(folder), castle: "fort", key: new Secret("key") };
  await recordHost({ repository, writer: "dead" }, "running");
  const [writers, began] = [join(folder, "fort.volumes/writers"), new Date(Date.now() - days * 86_400_000)];
  for (const name of await readdir(writers)) await utimes(join(writers, name), began, began);
  const writer = "new";
  expect(await readWriters({ repository, writer })).toMatchObject({ isOtherRunning });
});
