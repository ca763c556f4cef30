import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { generateIdentity } from "age-encryption";
import * as fc from "fast-check";
import { expect, it, onTestFinished } from "vitest";
import { deriveRecipient } from "../../../clients/secrets/age.ts";
import { Secret } from "../../../support/secret.ts";
import { writeBackup } from "../volumes/write-backup.ts";
import { openBackup } from "./archive.ts";
import { completeBackups } from "./complete-backups.ts";
import { originFileName } from "../../../formats/backup/file-name.ts";
import { isSelectable } from "./origin.ts";
import { mergeCopies, type StoredCopy } from "./copies.ts";
import { planRetention } from "./retention.ts";
import { createFolderStorage } from "../../../clients/storage/folder.ts";
import { readBackups, type StoredBackup } from "./stored-backups.ts";

const DAY_MS = 86_400_000;
const PROXMOX = { cluster: "real", hypervisor: "proxmox:pve1" };
const LAB = { cluster: "copy", hypervisor: "lab:home" };
const RESTORED_LAB = { ...LAB, cluster: PROXMOX.cluster };

it("retention deletes only the writer's own backups, and earlier ones once they are described", async () => {
  const folder = await mkdtemp(join(tmpdir(), "castle-origin-"));
  onTestFinished(() => rm(folder, { recursive: true }));
  const storage = createFolderStorage(folder);
  const [identity, second] = [new Secret(await generateIdentity()), new Secret(await generateIdentity())];
  const recipient = `${await deriveRecipient(identity)} ${await deriveRecipient(second)}`;
  let day = 0;
  const write = ({ cluster, hypervisor }: typeof PROXMOX, ahead = 0) => {
    const now = () => new Date(++day * DAY_MS);
    const taken = new Date((day + ahead) * DAY_MS).toISOString();
    const about = { castle: "home", cluster, authority: "", talos: "", kubernetes: "", taken };
    const spec = "hypervisor: { proxmox: { endpoint: 'https://PVE1:8006/' } }";
    const { signal } = new AbortController();
    return writeBackup(
      { storage, retention: { count: 1 }, recipient, hypervisor, report: () => undefined, now, signal },
      {
        manifest: { format: 1, ...about, etcd: { revision: "1", objects: 0 } },
        snapshot: Buffer.of(),
        configuration: { spec, files: new Map(), secrets: new Map() },
      },
    );
  };
  const first = await write(PROXMOX);
  for (const writer of [LAB, RESTORED_LAB]) expect((await write(writer)).removed).toEqual([]);
  await storage.remove(originFileName(first.name));
  await write(PROXMOX, 100);
  const next = await write(PROXMOX);
  expect(next.removed).toEqual([]);
  await completeBackups(storage, await readBackups(storage, "home"), { identity, saves: true });
  const last = await write(PROXMOX);
  expect(last.removed).toEqual([next.name, first.name]);
  const opened = await openBackup((await storage.read(last.name)) ?? Buffer.of(), second, last.name);
  expect(opened.manifest.cluster).toBe(PROXMOX.cluster);
});

it.each([
  [LAB, PROXMOX, false],
  [RESTORED_LAB, PROXMOX, false],
  [{ cluster: "other", hypervisor: "proxmox:attic" }, PROXMOX, false],
  [{ ...PROXMOX, hypervisor: "proxmox:old" }, PROXMOX, true],
  [PROXMOX, { ...PROXMOX, cluster: "new identity" }, true],
  [PROXMOX, { hypervisor: LAB.hypervisor }, true],
  [undefined, PROXMOX, true],
])("a backup of %j is selectable for %j: %s", (origin, reader, expected) => {
  expect(isSelectable(origin, reader)).toBe(expected);
});

// The content of a disk is the set of writes that it has; a backup has those of its time.
const createDisk = (id: string) => ({ id, writes: new Set<number>(), restored: [] as string[] });
const ACTIONS = ["backup", "backup", "backup", "early clock", "lose disk", "restore", "lose list"] as const;
const steps = fc.array(
  fc.tuple(fc.constantFrom(...ACTIONS), fc.constantFrom(PROXMOX, LAB, RESTORED_LAB), fc.nat()),
  {
    maxLength: 40,
    size: "max",
  },
);

it("with three clusters on one location, the last copy of any data is never deleted", () => {
  const check = (actions: typeof steps extends fc.Arbitrary<infer Steps> ? Steps : never, count: number) => {
    const disks = new Map(
      [PROXMOX, LAB, RESTORED_LAB].map((writer, index) => [writer, createDisk(`first-${index}`)]),
    );
    const lost: unknown[] = [];
    let backups: (StoredBackup & { readonly writer: object; readonly writes: readonly number[] })[] = [];
    // The snapshots that have a record in NAME.kept, and the writes of every snapshot.
    let records: readonly StoredCopy[] = [];
    const content = new Map<string, readonly number[]>();
    for (const [time, [action, writer, choice]] of actions.entries()) {
      const disk = disks.get(writer) ?? createDisk("");
      const chosen = backups[choice % backups.length];
      const name = String(time);
      if (action === "lose disk") disks.set(writer, createDisk(name));
      else if (action === "lose list")
        backups = backups.map((one) => (one === chosen ? { ...one, volumes: undefined } : one));
      else if (action === "restore") {
        if (chosen !== undefined)
          disks.set(writer, { id: name, writes: new Set(chosen.writes), restored: [chosen.name] });
      } else {
        const held = [
          { claim: "a/photos", node: "w", disk: disk.id, snapshot: name, bytes: 1, files: 1, hook: false },
        ];
        const volumes = { held, missing: [], foreign: [], disks: [disk.id], restored: disk.restored };
        const taken = new Date((time + (action === "early clock" ? 1000 : 0)) * DAY_MS);
        const origin = { ...writer, hasVolumes: true };
        backups.push({
          name,
          taken,
          bytes: 1,
          proof: undefined,
          volumes,
          origin,
          writer,
          writes: [...disk.writes.add(time)],
        });
        content.set(name, [...disk.writes]);
        const run = { writer, retention: { count }, now: new Date(time * DAY_MS) };
        const plan = planRetention(backups, run, mergeCopies(backups, records));
        const { removed, expired } = plan;
        const replaced = new Set([...plan.records, ...plan.dropped].map(({ snapshot }) => snapshot));
        records = [...records.filter(({ snapshot }) => !replaced.has(snapshot)), ...plan.records];
        const deleted = backups.filter((one) => removed.includes(one.name));
        backups = backups.filter((one) => !deleted.includes(one));
        const kept = new Set([
          ...backups.filter((one) => one.writer === writer).flatMap(({ writes }) => writes),
          ...plan.records.flatMap(({ snapshot }) => content.get(snapshot) ?? []),
        ]);
        lost.push(
          ...deleted.filter((one) => one.writer !== writer || one.writes.some((write) => !kept.has(write))),
          ...expired.filter((snapshot) => content.get(snapshot)?.some((write) => !kept.has(write))),
        );
      }
    }
    expect(lost).toEqual([]);
  };
  fc.assert(fc.property(steps, fc.integer({ min: 1, max: 3 }), check), { numRuns: 500 });
});
