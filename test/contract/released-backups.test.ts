import { randomBytes } from "node:crypto";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { generateIdentity } from "age-encryption";
import * as fc from "fast-check";
import { expect, it, onTestFinished } from "vitest";
import { openBackup } from "../../src/cluster/backup/files/archive.ts";
import { mergeCopies, type StoredCopy } from "../../src/cluster/backup/files/copies.ts";
import { planRetention } from "../../src/cluster/backup/files/retention.ts";
import type { StoredBackup } from "../../src/cluster/backup/files/stored-backups.ts";
import { Secret } from "../../src/support/secret.ts";
import { checkOutCommit, releases } from "../fixtures/released-castle.ts";
import { TEST_SEED } from "../fixtures/test-seed.ts";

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

const WRITER = { cluster: "id", hypervisor: "proxmox:pve" };
const EVENTS = ["write", "empty", "new disk", "restore", "delete", "fail", "exclude", "verify"] as const;
/** What happens to one of two claims before each backup, and whether the earlier release takes that backup. */
const nights = fc.array(fc.tuple(fc.constantFrom(...EVENTS), fc.nat(1), fc.nat(40), fc.boolean()), {
  maxLength: 30,
  size: "max",
});

function* takeBackups(events: typeof nights extends fc.Arbitrary<infer Nights> ? Nights : never) {
  const source = { storageClass: "local-path", method: "files" } as const;
  const claims = [undefined, source].map((one, index) => ({
    held: {
      claim: `a/${index}`,
      node: "w",
      disk: `${index}`,
      files: 20,
      bytes: 2e7,
      hook: false,
      source: one,
    },
    restored: [] as string[],
  }));
  for (const [night, [event, index, size, isReleased]] of events.entries()) {
    const claim = claims[index];
    if (claim === undefined) continue;
    const { held } = claim;
    if (event === "write") Object.assign(held, { files: size, bytes: size * 1e6 });
    if (event === "empty") Object.assign(held, { files: 0, bytes: 0 });
    if (event === "new disk" || event === "restore") held.disk = `${index}-${night}`;
    if (event === "restore") claim.restored = [`${index}-${size % (night + 1)}`];
    const read = claims.filter((one) => one !== claim || !["delete", "fail", "exclude"].includes(event));
    const volumes = {
      held: read.map((one) => ({
        ...one.held,
        snapshot: `${claims.indexOf(one)}-${night}`,
        separable: !isReleased,
      })),
      missing: event === "fail" ? [{ node: "w", claim: held.claim, reason: "" }] : [],
      foreign: event === "exclude" ? [{ claim: held.claim, storageClass: "", excluded: true }] : [],
      disks: claims
        .filter((one) => one.held.source === undefined || read.includes(one))
        .map((one) => one.held.disk),
      restored: claims.flatMap(({ restored }) => restored),
    };
    const proof = event === "verify" ? { sha256: "", at: "", objects: 1 } : undefined;
    const origin = { ...WRITER, hasVolumes: true };
    yield { name: `${night}`, taken: new Date(night * 86_400_000), bytes: 1, proof, volumes, origin };
  }
}

it.each(["de5d05f8", "2604a265"])(
  "keeps every last copy that the retention of %s keeps",
  async (commit) => {
    const parent = await mkdtemp(join(tmpdir(), "castle-released-"));
    onTestFinished(() => rm(parent, { recursive: true }));
    const released: {
      findLastCopies: (backup: StoredBackup, all: readonly StoredBackup[]) => string[];
      planRetention: (...args: unknown[]) => {
        removed: string[];
        lastCopies: (StoredBackup & { claims: string[] })[];
      };
    } = await import(join(await checkOutCommit(commit, parent), "src/backup/retention.ts"));
    const property = fc.property(nights, fc.integer({ min: 1, max: 3 }), (events, count) => {
      let before: readonly StoredBackup[] = [];
      let after = before;
      // These releases took a replaced copy for a last one again if its backup outlived the one that had replaced it.
      const replaced = new Set<string>();
      let records: readonly StoredCopy[] = [];
      for (const backup of takeBackups(events)) {
        before = [backup, ...before];
        after = [backup, ...after];
        const old = released.planRetention(before, WRITER, { count }, backup.taken);
        const plan = planRetention(
          after,
          { writer: WRITER, retention: { count }, now: backup.taken },
          mergeCopies(after, records),
        );
        for (const one of before)
          for (const { claim } of one.volumes?.held ?? [])
            if (!released.findLastCopies(one, before).includes(claim)) replaced.add(`${one.name} ${claim}`);
        before = before.filter(({ name }) => !old.removed.includes(name));
        after = after.filter(({ name }) => !plan.removed.includes(name));
        records = plan.records;
        const kept = new Set(mergeCopies(after, records).map((copy) => `${copy.backup} ${copy.claim}`));
        const last = old.lastCopies.flatMap(({ name, claims }) => claims.map((claim) => `${name} ${claim}`));
        expect(last.filter((copy) => !kept.has(copy) && !replaced.has(copy))).toEqual([]);
        // That release would delete its own snapshot if the backup's file were gone.
        const exposed = records.filter(
          (copy) => !copy.separable && !after.some(({ name }) => name === copy.backup),
        );
        expect(exposed).toEqual([]);
      }
    });
    fc.assert(property, { seed: TEST_SEED, numRuns: 1_000 });
  },
  120_000,
);
