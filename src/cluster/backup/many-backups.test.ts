import { readFile } from "node:fs/promises";
import { beforeEach, describe, expect, it, onTestFinished, vi } from "vitest";
import { createComputer, createRoot } from "../../../test/fixtures/checkouts.ts";
import { serveClaims, ON_NODE } from "../../../test/fixtures/claims.ts";
import { type Nights, serveNightlyBackups } from "../../../test/fixtures/nightly-bucket.ts";
import { writeRecord } from "./files/kept-copies.ts";
import { listNeededSnapshots } from "./files/needed-snapshots.ts";
import { formatOrigin } from "../../formats/backup/sidecars.ts";
import { readBackups } from "./files/stored-backups.ts";
import { recallVolumes } from "./loss/volume-record.ts";
import { deriveRecipient, generateKey } from "../../clients/secrets/age.ts";
import { writeBackup } from "./volumes/write-backup.ts";
import { findBackup, listWithinTimeout } from "./find-backups.ts";
import { openBackupStorage } from "./open-storage.ts";
import { examineData } from "../examination/status/examine-data.ts";
import { addLineage } from "../../formats/backup/origin.ts";
import { writeAs } from "../../../test/fixtures/backup-history.ts";

beforeEach(createRoot);

const OWN = { cluster: "own", hypervisor: "lab:fort" };
const COPY = { ...OWN, hypervisor: "lab:drill" };
const NOW = new Date("2027-01-05T03:00:00Z");
const daysAgo = (days: number) => new Date(NOW.getTime() - days * 86_400_000);

async function open(count: number, nights: Partial<Nights> = {}) {
  const defaults = { castle: "fort", newest: NOW, origin: () => OWN, claims: () => ["shop/data"] };
  const bucket = await serveNightlyBackups({ ...defaults, hasOpaqueTags: true, count, ...nights });
  onTestFinished(bucket.stop);
  const computer = await createComputer(`one-${count}`, "");
  const crt = await readFile(
    new URL("../../../test/fixtures/talos/fortress-ca.crt", import.meta.url),
    "base64",
  );
  await computer.put({ "talos-secrets": JSON.stringify({ cluster: { id: "own" }, certs: { os: { crt } } }) });
  const loaded = await computer.load();
  const warnings: string[] = [];
  const context: typeof loaded = {
    ...loaded,
    castle: {
      ...loaded.castle,
      backup: { to: "s3://backups", maxAgeHours: 26, volumes: { include: ["*/*"] } },
    },
    env: { ...loaded.env, ...bucket.env },
    now: () => NOW,
    report: (event) => void (event.type === "warning" && warnings.push(event.message)),
  };
  const examine = async () => {
    const { kubeconfig } = await serveClaims([{ claim: "shop/data", volume: ON_NODE }]);
    return examineData(context, { ...context, kubeconfig, thorough: false });
  };
  return { ...bucket, context, storage: openBackupStorage(context), examine, warnings };
}

const BACKED_UP = { claims: [{ protection: "backed-up" }] };

describe("castle health", () => {
  it.each<[string, Partial<Nights>, object]>([
    ["none was verified", {}, { backups: { newest: NOW, proved: false }, volumes: BACKED_UP }],
    ["all were verified", { isVerified: () => true }, { backups: { provedAt: NOW }, volumes: BACKED_UP }],
    ["an old one was verified", { isVerified: (age) => age === 29 }, { backups: { provedAt: daysAgo(29) } }],
    [
      "a claim is in no backup",
      { claims: () => ["wiki/data"] },
      {
        volumes: { claims: [{ protection: "selected", reason: expect.stringContaining("castle volumes") }] },
      },
    ],
    [
      "a restored copy has written and verified the newest",
      { origin: (age) => (age < 10 ? COPY : OWN), isVerified: (age) => age < 10 },
      { backups: { newest: daysAgo(10), proved: false }, volumes: BACKED_UP },
    ],
    [
      "the cluster has moved, and an ETag is an MD5",
      { origin: () => COPY, hasOpaqueTags: false },
      { backups: { newest: NOW }, volumes: BACKED_UP },
    ],
  ])("makes as many requests for 3,650 backups as for 30 if %s", async (_, nights, expected) => {
    const [few, many] = [await open(30, nights), await open(3_650, nights)];
    expect(await few.examine()).toMatchObject(expected);
    expect(await many.examine()).toMatchObject(expected);
    expect(many.seen.requests).toBe(few.seen.requests);
  });

  it("counts a recent verification of an old backup, and skips a damaged record", async () => {
    const { examine, verify, put, names } = await open(365, { isVerified: (age) => age >= 200 });
    put(`${names[200]}.proof.json`, Buffer.from("{"));
    verify(names[300] ?? "", daysAgo(2));
    expect(await examine()).toMatchObject({
      backups: { provedAt: daysAgo(2) },
      volumes: { claims: [{ verified: { backup: names[201] } }] },
    });
  });

  it("finds a kept snapshot from before a move", async () => {
    const { examine, storage, put, names } = await open(365, {
      origin: (age) => (age < 100 ? OWN : COPY),
      claims: () => [],
    });
    const held = { claim: "shop/data", node: "a", disk: "1", snapshot: "1", bytes: 1, files: 1, hook: false };
    const taken = daysAgo(100).toISOString();
    put("fort.volumes/snapshots/1", Buffer.of());
    await writeRecord(storage, "fort", {
      ...held,
      taken,
      backup: names[100] ?? "",
      origin: addLineage(COPY),
    });
    expect((await examine()).volumes).toMatchObject({
      claims: [{ protection: "backed-up", reason: expect.stringContaining("lab:drill") }],
    });
  });
});

it("lists all backups of a year, although the requests together take longer than the deadline", async () => {
  vi.useFakeTimers({ toFake: ["setTimeout"] });
  const timeout = vi.spyOn(AbortSignal, "timeout").mockImplementation((milliseconds) => {
    const controller = new AbortController();
    setTimeout(() => controller.abort(), milliseconds);
    return controller.signal;
  });
  onTestFinished(() => {
    timeout.mockRestore();
    vi.useRealTimers();
  });
  // Small steps, because the other requests move the clock while a connection is being accepted.
  let elapsed = 0;
  const wait = () => {
    elapsed += 7;
    vi.advanceTimersByTime(7);
  };
  const { context, names } = await open(365, { wait });
  expect(await listWithinTimeout(context)).toMatchObject({ backups: names.map((name) => ({ name })) });
  expect(elapsed).toBeGreaterThan(4_000);
});

it("finds the newest backup without reading the others", async () => {
  const { context, names, seen } = await open(30, { isVerified: () => true });
  expect((await findBackup(context, "newest", undefined)).name).toBe(names[0]);
  expect(seen.reads).toEqual([`${names[0]}.origin.json`]);
});

it("warns if the newest backup's volumes cannot be recalled", async () => {
  const { context, stop, warnings } = await open(30);
  expect(await recallVolumes(context)).toMatchObject([{ volumes: [{ claim: "shop/data" }] }]);
  stop();
  expect(await recallVolumes(context)).toEqual([]);
  expect(warnings).toEqual([expect.stringContaining("does not respond")]);
});

it("a backup reads each earlier file once, and still sees a backup that was pinned meanwhile", async () => {
  const { context, storage, seen, names, put } = await open(30, { newest: daysAgo(1) });
  const [oldest = "", next] = names.toReversed();
  await readBackups(storage, "fort");
  put(...formatOrigin(oldest, { ...addLineage(OWN), hasVolumes: true, isPinned: true }));
  const manifest = {
    format: 1,
    castle: "fort",
    cluster: "own",
    authority: "",
    talos: "",
    kubernetes: "",
  } as const;
  const { removed } = await writeBackup(
    {
      ...context,
      ...writeAs(OWN),
      storage,
      retention: { count: 29 },
      recipient: await deriveRecipient(await generateKey()),
    },
    {
      manifest: { ...manifest, taken: NOW.toISOString(), etcd: { revision: "1", objects: 0 } },
      snapshot: Buffer.of(),
      configuration: Buffer.of(),
    },
  );
  expect(removed).toEqual([next]);
  // The deleted backup's snapshot waits for a run that can check the repository.
  expect((await listNeededSnapshots({ storage, castle: "fort" }, undefined)).size).toBe(30);
  const repeated = seen.reads.filter((key, at) => seen.reads.indexOf(key) < at && !key.includes("20270105"));
  expect(repeated).toEqual([`${oldest}.origin.json`]);
});
