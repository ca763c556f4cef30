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
import { originFileName, volumesFileName } from "../../../formats/backup/file-name.ts";
import { isSelectable, readAs } from "./origin.ts";
import { markRestored } from "./mark-copies.ts";
import { createFolderStorage } from "../../../clients/storage/folder.ts";
import { readBackups } from "./stored-backups.ts";
import { addLineage } from "../../../formats/backup/origin.ts";
import { openHistory, writeAs } from "../../../../test/fixtures/backup-history.ts";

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
      {
        storage,
        retention: { count: 1 },
        recipient,
        ...writeAs({ cluster, hypervisor }),
        report: () => undefined,
        now,
        signal,
      },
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
  const future = await write(PROXMOX, 100);
  expect(future.removed).toEqual([]);
  const next = await write(PROXMOX);
  expect(next.removed).toEqual([future.name]);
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
  [PROXMOX, { hypervisor: LAB.hypervisor, cluster: undefined }, true],
  [undefined, PROXMOX, true],
])("a backup of %j is selectable for %j: %s", (origin, { cluster, hypervisor }, expected) => {
  expect(isSelectable(origin, { hypervisor, clusters: cluster === undefined ? [] : [cluster] })).toBe(
    expected,
  );
});

// The content of a disk is the set of writes that it has; a backup has those of its time.
const createDisk = (time: number, writes: readonly number[] = [], filledAt?: number) => ({
  births: { folder: time * 10_000 },
  writes: new Set(writes),
  filledAt,
});
const ACTIONS = ["backup", "backup", "backup", "fast clock", "lose disk", "restore", "lose list"] as const;
const steps = fc.array(
  fc.tuple(fc.constantFrom(...ACTIONS), fc.constantFrom(PROXMOX, LAB, RESTORED_LAB), fc.nat()),
  { maxLength: 30, size: "max" },
);

it("with three clusters on one location, only a restore lets the last copy of any data expire", async () => {
  const check = async (
    actions: typeof steps extends fc.Arbitrary<infer All> ? All : never,
    count: number,
  ) => {
    const history = openHistory({ retention: { count, monthly: 0 } });
    const disks = new Map<object, ReturnType<typeof createDisk>>();
    // By night.
    const contents: { readonly writer: object; readonly writes: readonly number[] }[] = [];
    const lost: number[] = [];
    const restoredAt = new Map<object, number>();
    for (const [time, [action, writer, choice]] of actions.entries()) {
      const disk = disks.get(writer) ?? createDisk(-1);
      disks.set(writer, disk);
      const copies = await history.readCopies();
      const chosen = copies[choice % copies.length];
      if (action === "lose disk") disks.set(writer, createDisk(time));
      else if (action === "lose list") {
        if (chosen !== undefined) await history.place.storage.remove(volumesFileName(chosen.backup));
      } else if (action === "restore") {
        if (chosen === undefined) continue;
        disks.set(writer, createDisk(time, contents[Number(chosen.snapshot)]?.writes, time * 10));
        await markRestored(history.place, readAs(addLineage(writer)), [chosen]);
        restoredAt.set(writer, contents.length);
      } else {
        contents.push({ writer, writes: [...disk.writes.add(time)] });
        const { births, filledAt } = disk;
        const day = time + (action === "fast clock" ? 1000 : 0);
        const { removed, expired } = await history.backUp({ writer, day, held: [{ births, filledAt }] });
        const deleted = [...removed.map((name) => history.names.indexOf(name)), ...expired.map(Number)];
        lost.push(...deleted.filter((night) => contents[night]?.writer !== writer));
        const kept = new Set((await history.listSnapshots()).flatMap((night) => contents[night]?.writes));
        const wanted = expired.map(Number).filter((night) => night >= (restoredAt.get(writer) ?? 0));
        lost.push(...wanted.filter((night) => contents[night]?.writes.some((one) => !kept.has(one))));
      }
    }
    expect(lost).toEqual([]);
  };
  await fc.assert(fc.asyncProperty(steps, fc.integer({ min: 1, max: 3 }), check), { numRuns: 50 });
});
