import { dirname, join } from "node:path";
import { execa } from "execa";
import { describe, expect, it, vi } from "vitest";
import { z } from "zod";
import { createFolderStorage } from "../../src/clients/storage/folder.ts";
import { verifyVolumes } from "../../src/cluster/backup/verify/verify-volumes.ts";
import { planOneRestore, restoreAllVolumes } from "../../src/cluster/backup/restore/restore-volumes.ts";
import { Secret } from "../../src/support/secret.ts";
import { readDisks } from "../../src/cluster/volumes/inventory.ts";
import { DISK_PATH } from "../../src/formats/cluster/data-disk.ts";
import { placeVolumes } from "../../src/cluster/backup/restore/place-volumes.ts";
import { openLocalMover } from "../fixtures/local-mover.ts";
import { canRunLab, part } from "../fixtures/parts.ts";

// There are no pods here.
vi.mock("../../src/cluster/backup/volumes/stop-workloads.ts", () => ({
  withWorkloadsStopped: (_access: unknown, _request: unknown, work: () => Promise<void>) => work(),
}));

const restic = await part("restic");
const run = { report: () => undefined, signal: new AbortController().signal };
const summaryShape = z.object({
  snapshot_id: z.string(),
  total_bytes_processed: z.int(),
  total_files_processed: z.int(),
});
/** Only the volume "large" has a pack of this size. */
const DAMAGE =
  "dd if=/dev/zero of=$(find $RESTIC_REPOSITORY/data -size +500k) bs=1k seek=9 count=1 conv=notrunc";

/** Backs up the volumes "large" and "small". @param root their disk's path in the snapshots; by default the mover's */
async function backUp(root?: string) {
  vi.stubEnv("PATH", `${dirname(restic)}:${process.env["PATH"]}`);
  const { api, disk } = await openLocalMover();
  const folder = dirname(disk);
  const env = {
    RESTIC_REPOSITORY: join(folder, "oak.volumes"),
    RESTIC_PASSWORD: "key",
    SHOP: `${root ?? disk}/volumes/shop`,
  };
  const sh = async (script: string) => (await execa("sh", ["-ec", script], { cwd: disk, env })).stdout;
  await sh(String.raw`restic init; mkdir -p $SHOP/large $SHOP/small; cd $SHOP; head -c 1000000 /dev/urandom >large/rows
    cd small; echo old >rows; ln rows "$(printf 'größe\377')"; ln -s rows link; chown -R 70:71 .; chmod 2750 .`);
  const held = [];
  for (const name of ["large", "small"]) {
    const summary = summaryShape.parse(
      JSON.parse(await sh(`restic backup --no-cache --json --quiet $SHOP/${name}`)),
    );
    const { snapshot_id: snapshot, total_bytes_processed: bytes, total_files_processed: files } = summary;
    held.push({ claim: `shop/${name}`, node: "oak", disk: "1", snapshot, bytes, files, hook: false });
  }
  return {
    api,
    sh,
    held,
    effects: held.flatMap(({ claim, snapshot }) => [
      { kind: "restore-volume", claim, snapshot, taken: "", backup: "" } as const,
      { kind: "overwrite-volume", claim } as const,
    ]),
    folder,
    repository: { storage: createFolderStorage(folder), castle: "oak", key: new Secret("key") },
  };
}

describe.skipIf(!canRunLab)("volumes from a real restic repository", { timeout: 240_000 }, () => {
  it("replace data only on request, and only if all of them can be read", async () => {
    const { api, sh, held, effects, repository } = await backUp();
    const restore = async (overwrite: boolean, planned = effects) => {
      const disks = await readDisks(api, { ...run, nodes: ["oak"] });
      await restoreAllVolumes(
        { ...run, api, repository, disks, effects: planned, command: "" },
        placeVolumes(held, { disks, bindings: [], consumers: [] }, overwrite),
      );
    };
    const readState = () => sh("echo $(cat $SHOP/small/rows) */*/*");
    const folders = "volumes/shop/large volumes/shop/small";
    // As a kill between two renames leaves it.
    await sh("echo new >$SHOP/small/rows; rm -r $SHOP/large; mv volumes replaced");
    await restore(false);
    expect(await readState()).toBe(`new ${folders}`);

    const withoutOverwrite = effects.filter(({ kind }) => kind === "restore-volume");
    await expect(restore(true, withoutOverwrite)).rejects.toMatchObject({ code: "lifecycle/unplanned" });
    expect(await readState()).toBe(`new ${folders}`);

    await restore(true);
    expect(await readState()).toBe(`old ${folders}`);
    expect(await sh("cd $SHOP/small; echo $(stat -c '%u:%g %a' .; stat -c %h rows; readlink link)")).toBe(
      "70:71 2750 2 rows",
    );

    await sh(`echo new >$SHOP/small/rows; ${DAMAGE}`);
    await expect(restore(true)).rejects.toMatchObject({ code: "backup/damaged" });
    expect(await readState()).toBe(`new ${folders}`);

    await sh("rm -r volumes");
    await expect(restore(false)).rejects.toThrow("shop/large cannot be restored");
    expect(await readState()).toBe("old volumes/shop/small");
  });

  it("leave the data and the free space of a full disk as they were", async () => {
    const { api, sh, held, effects, repository } = await backUp();
    await sh('mount -t tmpfs -o size=1500k castle-test "$PWD"');
    try {
      await sh("mkdir -p $SHOP/large; head -c 900000 /dev/zero >$SHOP/large/new");
      const disks = await readDisks(api, { ...run, nodes: ["oak"] });
      const overview = { disks, bindings: [], consumers: [], unreadable: [], claims: [], holds: [] };
      expect(() => held.map((volume) => planOneRestore(overview, volume))).toThrow("shop/large needs");
      const session = { ...run, api, repository, disks, effects, command: "" };
      await expect(restoreAllVolumes(session, placeVolumes(held, overview, true))).rejects.toMatchObject({
        code: "volume/disk-full",
      });
      expect(await sh("find . -type f")).toBe("./volumes/shop/large/new");
    } finally {
      await sh('umount -l "$PWD"');
    }
  });

  it("are verified, unless a pack is damaged or files are missing", async () => {
    const { sh, held, repository, folder } = await backUp(`.${DISK_PATH}`);
    const proof = { ...run, repository, restic, folder, env: { RESTIC_PASSWORD_FILE: "/nonexistent" } };
    expect(await verifyVolumes(proof, held)).toEqual({
      same: ["shop/large", "shop/small"],
      failed: [],
      databases: { checked: 0, damaged: [], unchecked: [] },
    });

    await sh(DAMAGE);
    const { failed } = await verifyVolumes(
      proof,
      held.map((volume) => ({ ...volume, files: 3 })),
    );
    expect(failed.map(({ reason }) => reason)).toEqual([
      expect.stringContaining("is damaged"),
      expect.stringContaining("instead of 3"),
    ]);
    expect(await sh("ls ..")).not.toContain("proof");
  });
});
