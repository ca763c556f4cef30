import { mkdir, mkdtemp, rm, stat, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { backupFileName } from "../../src/formats/backup/file-name.ts";
import { readBackups, removeBackup, writeProof } from "../../src/cluster/backup/files/stored-backups.ts";
import { createFolderStorage } from "../../src/clients/storage/folder.ts";
import { parseS3Address, createS3Storage } from "../../src/clients/storage/s3/s3.ts";
import type { BackupStorage } from "../../src/clients/storage/storage.ts";
import { Secret } from "../../src/support/secret.ts";
import { canRunLab } from "../fixtures/parts.ts";
import { type SftpServer, startSftpServer } from "../fixtures/sftp-server.ts";
import { KEY, S3Server } from "./backup/s3-server.ts";

let s3: S3Server;
let nas: SftpServer | undefined;
let folder = "";
beforeAll(async () => {
  s3 = await S3Server.start();
  folder = await mkdtemp(join(tmpdir(), "castle-shelf-"));
});
afterAll(async () => {
  await s3.stop();
  await nas?.stop();
  await rm(folder, { recursive: true });
});

function bucket(address: string, change: { secret?: string; endpoint?: string } = {}): BackupStorage {
  return createS3Storage({
    ...parseS3Address(address),
    endpoint: change.endpoint ?? s3.endpoint,
    credentials: {
      accessKey: KEY.access,
      secretKey: new Secret(change.secret ?? KEY.secret),
      region: KEY.region,
    },
    now: () => new Date(),
    signal: new AbortController().signal,
    pause: () => Promise.resolve(),
  });
}

async function openNas(): Promise<BackupStorage> {
  nas = await startSftpServer();
  return nas.openStorage("castles & more/fortress/");
}

const name = (day: number) => backupFileName({ castle: "fortress", taken: new Date(Date.UTC(2026, 5, day)) });
const proof = { sha256: "ab", at: "2026-06-09T00:00:00.000Z", objects: 3 };

describe.each<readonly [string, () => BackupStorage | Promise<BackupStorage>]>([
  ["a folder", () => createFolderStorage(join(folder, "made", "on demand"))],
  ["a bucket", () => bucket("s3://backups/castles & more/fortress/")],
  ...(canRunLab ? [["an SFTP server", openNas] as const] : []),
])("%s", (_, open) => {
  it("stores backups, lists them newest first, and removes them", async () => {
    const shelf = await open();
    expect(await readBackups(shelf, "fortress")).toEqual([]);
    expect(await shelf.read(name(1))).toBeUndefined();
    for (const day of [2, 1, 3, 4]) await shelf.write(name(day), Buffer.alloc(day * 1000, day));
    await shelf.write("notes.txt", Buffer.from("not a backup"));
    await shelf.write(
      backupFileName({ castle: "other", taken: new Date() }),
      Buffer.from("another castle's"),
    );
    await writeProof(shelf, name(2), proof);
    const kept = await readBackups(shelf, "fortress");
    expect(kept.map((one) => one.name)).toEqual([name(4), name(3), name(2), name(1)]);
    expect(kept.map(({ bytes }) => bytes)).toEqual([4000, 3000, 2000, 1000]);
    expect(kept.map((one) => one.proof)).toEqual([undefined, undefined, proof, undefined]);
    expect((await shelf.read(name(3)))?.equals(Buffer.alloc(3000, 3))).toBe(true);
    await removeBackup(shelf, name(2));
    await removeBackup(shelf, name(2));
    expect((await readBackups(shelf, "fortress")).map((one) => one.name)).toEqual([
      name(4),
      name(3),
      name(1),
    ]);
    expect((await shelf.list()).some((item) => item.name.endsWith("proof.json"))).toBe(false);
  });
});

describe("a folder's files", () => {
  it("are readable only by their owner, and an invalid location is reported", async () => {
    const shelf = createFolderStorage(join(folder, "private"));
    await shelf.write(name(1), Buffer.from("x"));
    expect((await stat(join(folder, "private", name(1)))).mode & 0o777).toBe(0o600);
    expect((await stat(join(folder, "private"))).mode & 0o777).toBe(0o700);
    await mkdir(join(folder, "odd"));
    await writeFile(join(folder, "odd", "file"), "");
    const wrong = createFolderStorage(join(folder, "odd", "file"));
    await expect(wrong.list()).rejects.toMatchObject({ code: "backup/place" });
    await expect(wrong.write("a", Buffer.from("x"))).rejects.toMatchObject({ code: "backup/place" });
  });
});

describe("a bucket's server", () => {
  it("rejects a wrong secret key, and its message is quoted", async () => {
    await expect(bucket("s3://backups/x", { secret: "wrong" }).list()).rejects.toMatchObject({
      code: "backup/place",
      message: expect.stringContaining("SignatureDoesNotMatch"),
    });
  });

  it("is retried if it is busy, and reported if it stays busy", async () => {
    const shelf = bucket("s3://backups/busy");
    s3.busy = 2;
    await shelf.write("a", Buffer.from("x"));
    expect((await shelf.read("a"))?.toString()).toBe("x");
    s3.busy = 8;
    await expect(shelf.list()).rejects.toMatchObject({ message: expect.stringContaining("503") });
  });

  it("is reported if it lacks the bucket or does not respond", async () => {
    await expect(bucket("s3://elsewhere").list()).rejects.toMatchObject({
      message: expect.stringContaining("no bucket elsewhere"),
    });
    const nobody = bucket("s3://backups", { endpoint: "http://127.0.0.1:9" });
    await expect(nobody.list()).rejects.toMatchObject({
      message: expect.stringContaining("does not respond"),
    });
    await expect(bucket("s3://backups", { endpoint: `${s3.endpoint}/backups` }).list()).rejects.toThrow(
      "has the path /backups",
    );
    expect(() => parseS3Address("s3://No_Bucket/x")).toThrow(
      expect.objectContaining({ code: "backup/place" }),
    );
  });
});
