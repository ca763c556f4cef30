import { randomBytes } from "node:crypto";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { describe, expect, it, onTestFinished } from "vitest";
import { serveOnLoopback } from "../../../../test/fixtures/loopback-server.ts";
import { Secret } from "../../../support/secret.ts";
import { createFolderStorage } from "../../../clients/storage/folder.ts";
import { createS3Storage } from "../../../clients/storage/s3/s3.ts";
import type { BackupStorage } from "../../../clients/storage/storage.ts";
import { storeVerified } from "./stored-backups.ts";

/** Large enough to be streamed, and read back in two parts. */
const CONTENT = Buffer.alloc(33 * 1024 ** 2, randomBytes(1_001));

async function openFolder(): Promise<BackupStorage> {
  const folder = await mkdtemp(join(tmpdir(), "castle-stored-"));
  onTestFinished(() => rm(folder, { recursive: true }));
  return createFolderStorage(folder);
}

/** It refuses the first upload, so that the body has to be sent again. */
async function openBucket(): Promise<BackupStorage> {
  let stored: Buffer = Buffer.of();
  const { url, requests } = await serveOnLoopback((request, response) => {
    const [start, end = Infinity] = request.headers.range?.match(/\d+/g)?.map(Number) ?? [];
    void buffer(request).then((body) => {
      if (requests.length === 1) return response.writeHead(503).end();
      if (request.method === "PUT") stored = body;
      response.statusCode = start === undefined ? 200 : 206;
      return response.end(request.method === "PUT" ? "" : stored.subarray(start, end + 1));
    });
  });
  return createS3Storage({
    endpoint: url,
    bucket: "backups",
    prefix: "",
    credentials: { accessKey: "id", secretKey: new Secret("key"), region: "us-east-1" },
    now: () => new Date(),
    signal: new AbortController().signal,
    pause: () => Promise.resolve(),
  });
}

describe.each([
  ["a folder", openFolder],
  ["a bucket", openBucket],
])("a large file in %s", (_, open) => {
  it("is stored and read", async () => {
    const storage = await open();
    await storeVerified(storage, "a", CONTENT);
    expect((await storage.read("a"))?.equals(CONTENT)).toBe(true);
  });

  it("is refused if its end was lost or has grown", async () => {
    const storage = await open();
    for (const changed of [CONTENT.subarray(0, -1), Buffer.concat([CONTENT, Buffer.of(0)])]) {
      const faulty = { ...storage, write: (name: string) => storage.write(name, changed) };
      await expect(storeVerified(faulty, "a", CONTENT)).rejects.toThrow("differs from what was written");
    }
  });
});
