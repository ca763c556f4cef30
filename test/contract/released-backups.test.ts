import { randomBytes } from "node:crypto";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { generateIdentity } from "age-encryption";
import { expect, it, onTestFinished } from "vitest";
import { openBackup } from "../../src/backup/archive.ts";
import { Secret } from "../../src/support/secret.ts";
import { checkOutCommit, releases } from "../fixtures/released-castle.ts";

it.each(["cb11b8c", "d1d6586"] as const)("opens a backup that the code of %s writes", async (release) => {
  const parent = await mkdtemp(join(tmpdir(), "castle-released-"));
  onTestFinished(() => rm(parent, { recursive: true }));
  const { sealBackup } = await import(join(await checkOutCommit(release, parent), "src/backup/archive.ts"));
  const identity = new Secret(await generateIdentity());
  const manifest = {
    format: 1,
    castle: "fortress",
    taken: "2026-01-02T03:04:05.678Z",
    cluster: "cluster-id",
    authority: "ab12",
    ...releases[release],
    etcd: { revision: "42", objects: 7 },
  };
  const contents = { manifest, spec: "castle: fortress\n", snapshot: randomBytes(4096) };
  const secrets = new Map([["talos-secrets", new Secret("bundle")]]);

  const opened = await openBackup(await sealBackup({ ...contents, secrets }, identity), identity, "old.age");

  expect(opened).toMatchObject(contents);
  expect(opened.secrets.get("talos-secrets")?.reveal()).toBe("bundle");
});
