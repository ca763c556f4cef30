import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { createFolderStorage } from "../../clients/storage/folder.ts";
import { Secret } from "../../support/secret.ts";
import { freeRepository } from "./free-repository.ts";

const key = new Secret("key");
const credentials = { accessKey: "id", secretKey: key, region: "us-east-1" };
const BUCKET = { s3: { endpoint: "http://127.0.0.1:1", bucket: "backups", prefix: "", credentials } };

/** Each prune of its restic fails with this line. */
async function pruneInVain(line: string, location?: typeof BUCKET) {
  const folder = await mkdtemp(join(tmpdir(), "castle-prune-"));
  onTestFinished(() => rm(folder, { recursive: true }));
  const restic = join(folder, "restic");
  const script = `echo "$@" >>"$0.log"; [ $1 = prune ] || exec echo []; echo '${line}' >&2; exit 1`;
  await writeFile(restic, `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  const storage = { ...createFolderStorage(folder), ...(location && { location }) };
  const run = {
    repository: { storage, castle: "fort", key },
    restic,
    env: { PATH: process.env["PATH"] },
    writer: "lineage",
    identity: undefined,
    yes: true,
    now: () => new Date(),
    report: () => undefined,
    signal: new AbortController().signal,
  };
  const hint = await freeRepository(run, []).catch((error: { hint: string }) => error.hint);
  return { hint, calls: await readFile(`${restic}.log`, "utf8") };
}

it.each([
  ["unable to create lock in backend: client.PutObject: Cannot upload files, storage cap exceeded.", BUCKET],
  ["Save(<index/1a>) failed: client.PutObject: Bucket quota exceeded", BUCKET],
  ["Save(<lock/1a>) failed: write locks/1a: no space left on device", undefined],
])("says what makes room, and keeps the index, after: %s", async (line, location) => {
  const { hint, calls } = await pruneInVain(line, location);
  expect(hint).toMatch(/^raise its quota or cap, free space .* old versions/);
  expect(hint).not.toContain("prune");
  expect(calls).not.toContain("--unsafe-recover");
});

it("takes the general failure of an SFTP upload for a quota, but keeps the index", async () => {
  const { hint, calls } = await pruneInVain('Save(<index/1a>) failed: sftp: "Failure" (SSH_FX_FAILURE)');
  expect(hint).toContain("is full: raise its quota");
  expect(calls).not.toContain("--unsafe-recover");
});
