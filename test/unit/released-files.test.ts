/* Everything that a release has stored opens whole. test/fixtures/releases/README.md describes the files. */
import { cp, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import {
  type InheritanceQuery,
  findPredecessors,
} from "../../src/clients/machines/proxmox/inheritance/records.ts";
import type { ProxmoxClient } from "../../src/clients/machines/proxmox/proxmox-client.ts";
import { readIntactRecord } from "../../src/clients/secrets/record.ts";
import { readAllSecrets } from "../../src/clients/secrets/store.ts";
import { createFolderStorage } from "../../src/clients/storage/folder.ts";
import { sshKeysShape } from "../../src/formats/secrets/backup-access.ts";
import { completeBackups } from "../../src/cluster/backup/files/complete-backups.ts";
import { listLosses } from "../../src/cluster/backup/files/choose-copy.ts";
import { listCopies } from "../../src/cluster/backup/files/copies.ts";
import { readAs } from "../../src/cluster/backup/files/origin.ts";
import { findExpired, planRetention } from "../../src/cluster/backup/files/retention.ts";
import { openStoredBackup } from "../../src/cluster/backup/files/rotated-secrets.ts";
import { findLevel, readBackups } from "../../src/cluster/backup/files/stored-backups.ts";
import { loadCastle } from "../../src/cluster/config/spec-file.ts";
import { previousTexts, readLedger } from "../../src/cluster/infrastructure/ledger/ledger.ts";
import { openSecretStore } from "../../src/cluster/secrets/secret-store.ts";
import { parseSiteLock } from "../../src/formats/site-lock.ts";
import { Secret } from "../../src/support/secret.ts";
import { testCastle } from "../contract/infra-castle.ts";
import { castle, fakeTerminal } from "../fixtures/cli-context.ts";
import { partial } from "../fixtures/partial.ts";
import {
  copyReleased,
  listReleasesFrom,
  locateReleased,
  RELEASED_IDENTITY,
  RELEASES,
  type ReleaseCommit,
} from "../fixtures/released-files.ts";
import { encodeKeys } from "../fixtures/simulation/world/snapshot.ts";
import { fortressOnProxmox } from "../fixtures/talos/castle.ts";
import { addLineage } from "../../src/formats/backup/origin.ts";
import { openHistory } from "../fixtures/backup-history.ts";
import { known } from "../../src/spec/known.ts";
import { proofFileName } from "../../src/formats/backup/file-name.ts";

const now = () => new Date("2027-01-01");
const isFrom = (first: ReleaseCommit, release: ReleaseCommit) => listReleasesFrom(first).includes(release);

async function openCheckout(release: ReleaseCommit) {
  const cwd = await copyReleased(release);
  const env = { HOME: join(cwd, "home"), CASTLE_AGE_IDENTITY: RELEASED_IDENTITY.reveal() };
  const openStore = async () =>
    openSecretStore(await loadCastle(fakeTerminal({ cwd, env, now }).context, "castle.yaml"), () => {});
  const read = async () => {
    const values = Object.entries(await readAllSecrets(await openStore()));
    return Object.fromEntries(values.map(([name, value]) => [name, value?.reveal()]));
  };
  return {
    cwd,
    file: join(cwd, "fort.secrets.age"),
    storage: createFolderStorage(join(cwd, "fort.backups")),
    openStore,
    read,
    run: async (line: string) =>
      JSON.parse((await castle({ cwd, env, now }, ...line.split(" "), "-o", "json")).stdout),
    addHistory: () =>
      cp(join(cwd, "history"), join(env.HOME, ".local/state/castle/secrets/fort"), { recursive: true }),
  };
}

describe("the secret store", () => {
  it.each(RELEASES)("of %s opens, is not rewritten, and gets a history", async (release) => {
    const { file, openStore, read, run } = await openCheckout(release);
    const [original, values] = [await readFile(file, "utf8"), await read()];
    expect(values).toMatchObject({ "talos-secrets": "old CA", "value-A": "a" });
    expect(values["volumes-key"]).toBe(isFrom("4bc0a5a5", release) ? "throwaway" : undefined);
    expect(await run("secrets sync")).toMatchObject({ written: [] });
    expect(await readFile(file, "utf8")).toBe(original);

    await (await openStore()).put({ "value-A": new Secret("b") });
    // As after git checkout of the old file.
    await writeFile(file, original);
    expect(await read()).toEqual({ ...values, "value-A": "b" });
  });

  it.each([
    ["2604a265", "B-former-20260501T000003Z"],
    ["d7571582", "B-former-20260601T000002000Z"],
  ] as const)("of %s has the former value under the name that it printed", async (release, name) => {
    const { cwd, run, addHistory } = await openCheckout(release);
    await addHistory();
    await run(`secrets get ${name} former`);
    expect(await readFile(join(cwd, "former"), "utf8")).toBe("first");
  });

  it.each(listReleasesFrom("2604a265"))("of %s is brought up to date from its history", async (release) => {
    const { cwd, file, read, addHistory } = await openCheckout(release);
    const values = await read();
    await rm(join(cwd, "home"), { recursive: true, force: true });
    await addHistory();
    const [oldest = ""] = (await readdir(join(cwd, "history"))).toSorted();
    await cp(join(cwd, "history", oldest), file);
    expect(await read()).toEqual({ ...values, "value-B": "second" });
  });

  it.each(listReleasesFrom("2604a265"))("of %s has what a new machine inherits", async (release) => {
    const { openStore } = await openCheckout(release);
    const client = partial<ProxmoxClient>({
      hosts: () => Promise.resolve(new Map()),
      machines: () => Promise.resolve([]),
    });
    const { nodes } = testCastle();
    const query = partial<InheritanceQuery>({
      castle: { ...fortressOnProxmox, nodes },
      client,
      store: await openStore(),
    });
    expect(Object.fromEntries(await findPredecessors(query, nodes))).toMatchObject({
      "fortress-cp-1": { host: "pve1", address: "192.168.1.211", options: { cores: "6" } },
    });
  });

  it("of 0.6.0 has the keys of an SFTP server", async () => {
    const { openStore } = await openCheckout("d7571582");
    const keys = await readIntactRecord(await openStore(), "backup-ssh", sshKeysShape);
    expect(keys?.privateKey).toContain("PRIVATE KEY");
    expect(Object.values(keys?.hostKeys ?? {})).toEqual([expect.stringMatching(/^ssh-ed25519 /)]);
  });
});

describe("the backup", () => {
  it.each(RELEASES)("of %s opens, with the secrets of later rotations", async (release) => {
    const { storage } = await openCheckout(release);
    const [backup] = await readBackups(storage, "fort");
    const name = backup?.name ?? "";
    const sealed = (await storage.read(name)) ?? Buffer.of();
    const { manifest, spec, snapshot, secrets } = await openStoredBackup(
      { storage, name },
      sealed,
      RELEASED_IDENTITY,
    );
    expect(manifest).toMatchObject({ castle: "fort", cluster: "id", taken: backup?.taken.toISOString() });
    expect(spec).toBe(await readFile(locateReleased(release, "castle.yaml"), "utf8"));
    expect(snapshot).toEqual(
      encodeKeys([{ key: "/registry/configmaps/shop/settings", value: "{}", revision: 1 }]),
    );
    expect(secrets.get("talos-secrets")?.reveal()).toBe(isFrom("de5d05f8", release) ? "new CA" : "old CA");
  });

  it.each(RELEASES)("of %s has its origin, its volumes, and its verification", async (release) => {
    const { storage } = await openCheckout(release);
    const options = { identity: RELEASED_IDENTITY, saves: false };
    const backups = await completeBackups(storage, await readBackups(storage, "fort"), options);
    const hasVolumes = isFrom("4bc0a5a5", release);
    expect(backups).toMatchObject([{ origin: { cluster: "id", hypervisor: "lab:fort", hasVolumes } }]);
    expect(backups[0]?.volumes?.held.at(0)?.claim).toBe(hasVolumes ? "shop/files" : undefined);
    expect(backups[0]?.proof).toMatchObject({ objects: 1 });
    expect(backups.map(findLevel)).toEqual([release === "d7571582" ? "apps" : "cluster"]);
  });

  it("that 0.6.0 has pinned does not expire", async () => {
    const backups = await readBackups((await openCheckout("d7571582")).storage, "fort");
    const unverified = backups.map((backup) => ({ ...backup, proof: undefined }));
    const newer = { name: "newer", taken: now(), bytes: 1, proof: undefined };
    expect(backups).toMatchObject([{ origin: { isPinned: true } }]);
    expect(findExpired([newer, ...unverified], { count: 1 }, now())).toEqual([]);
  });

  it("that 0.6.0 has deleted still has the last full copy of an emptied claim", async () => {
    const { storage } = await openCheckout("d7571582");
    const backups = await readBackups(storage, "fort");
    const copies = await listCopies(storage, "fort", backups);
    const photos = copies.filter(({ claim }) => claim === "shop/photos");
    expect(photos.map(({ files, isMissing }) => [files, isMissing])).toEqual([
      [0, undefined],
      [20, undefined],
    ]);
    expect(listLosses(copies, readAs(backups[0]?.origin), backups[0]?.name)).toMatchObject([
      { claim: "shop/photos" },
    ]);
  });
});

/*
 * Each release has left one backup. With `keep: 1`, 0.6.0 keeps it because it is verified. Without that record, it keeps
 * the snapshots of a disk that no later backup has read, and the last full one of an emptied claim.
 */
describe.each(RELEASES)("the first retention of the files of %s", (release) => {
  const retention = { count: 1, monthly: 0 };
  const writer = addLineage({ cluster: "id", hypervisor: "lab:fort" });
  async function open() {
    const { storage } = await openCheckout(release);
    await completeBackups(storage, await readBackups(storage, "fort"), {
      identity: RELEASED_IDENTITY,
      saves: true,
    });
    const backups = await readBackups(storage, "fort");
    const copies = await listCopies(storage, "fort", backups);
    const { backUp } = openHistory({ writer, retention, day: 900 }, storage);
    return { storage, backups, copies, backUp, old: known(backups[0]) };
  }

  it("deletes nothing in a prune", async () => {
    const { backups, copies } = await open();
    const plan = planRetention(backups, { lineage: writer.lineage, retention, now: now() }, copies);
    expect(plan).toMatchObject({ removed: [], expired: [], unjudged: [] });
  });

  it("deletes nothing after a backup of the same volumes", async () => {
    const { storage, backUp, old } = await open();
    const held = (old.volumes?.held ?? []).map((one, index) => ({ ...one, snapshot: `new-${index}` }));
    const { name, removed, expired, losses } = await backUp({ held });
    expect([removed, expired]).toEqual([[], []]);
    expect(losses.map(({ claim }) => claim)).toEqual(release === "d7571582" ? ["shop/photos"] : []);
    expect(await readBackups(storage, "fort")).toMatchObject([
      { name, origin: { counter: 1 } },
      { name: old.name },
    ]);
  });

  it.each([
    ["are on a new disk", { disk: "new" }],
    ["are empty", { files: 0, bytes: 0 }],
    ["could not be read", undefined],
  ])("keeps the data of an unverified backup if the volumes %s", async (_, change) => {
    const { storage, copies, backUp, old } = await open();
    await storage.remove(proofFileName(old.name));
    const held = (old.volumes?.held ?? []).flatMap((one, index) =>
      change === undefined ? [] : { ...one, snapshot: `new-${index}`, ...change },
    );
    const { removed, expired } = await backUp({ held });
    expect([removed, expired]).toEqual([old.origin?.isPinned === true ? [] : [old.name], []]);
    const after = await listCopies(storage, "fort", await readBackups(storage, "fort"));
    expect(after.map(({ snapshot }) => snapshot)).toEqual(
      expect.arrayContaining(copies.map(({ snapshot }) => snapshot)),
    );
  });
});

it.each(RELEASES)("the ledger of %s has the addresses, and the interrupted operation", async (release) => {
  const ledger = await readLedger({ ledger: locateReleased(release, "ledger.json") });
  expect(ledger).toMatchObject({
    vip: "192.168.1.210",
    leases: [{ name: "fort-cp-1", vmid: 7211 }, { name: "fort-worker-1" }],
    quarantine: [{ address: "192.168.1.212", since: "2026-04-02T00:00:00.000Z" }],
    unfinished: { verb: "replace", node: "fort-worker-1" },
  });
  expect(previousTexts(ledger, "count: 1\n")).toEqual(["count: 2\n"]);
});

it.each(RELEASES)("castle.lock of %s is valid", async (release) => {
  expect(parseSiteLock(await readFile(locateReleased(release, "castle.lock"), "utf8"))).toMatchObject({
    ok: true,
    lock: { build: { kind: "hugo" }, hugo: "0.165.0", notSecret: ["static/key.txt: private-key"] },
  });
});
