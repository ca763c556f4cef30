import { lstat, readFile, readlink } from "node:fs/promises";
import { dirname, join } from "node:path";
import { beforeEach, describe, expect, it, vi } from "vitest";
import { createFolderStorage } from "../../src/clients/storage/folder.ts";
import { readBackups } from "../../src/cluster/backup/files/stored-backups.ts";
import { placeVolumes } from "../../src/cluster/backup/restore/place-volumes.ts";
import { restoreAllVolumes } from "../../src/cluster/backup/restore/restore-volumes.ts";
import { readDisks } from "../../src/cluster/volumes/inventory.ts";
import { Secret } from "../../src/support/secret.ts";
import { castle } from "../fixtures/cli-context.ts";
import { openLocalMover } from "../fixtures/local-mover.ts";
import { canRunLab, part } from "../fixtures/parts.ts";
import { copyReleased, listReleasesFrom, RELEASED_IDENTITY } from "../fixtures/released-files.ts";

// There are no pods here.
vi.mock("../../src/cluster/backup/volumes/stop-workloads.ts", () => ({
  withWorkloadsStopped: (_access: unknown, _request: unknown, work: () => Promise<void>) => work(),
}));

const EVERY_BYTE = Buffer.from(Array.from({ length: 256 }, (_, byte) => byte));

describe.skipIf(!canRunLab)("a volume", () => {
  beforeEach(async () => {
    vi.stubEnv("PATH", `${dirname(await part("restic"))}:${process.env["PATH"]}`);
  });

  it.each(listReleasesFrom("4bc0a5a5"))("of %s restores with the same bytes", async (release) => {
    const storage = createFolderStorage(join(await copyReleased(release), "fort.backups"));
    const repository = { storage, castle: "fort", key: new Secret("throwaway") };
    const held = (await readBackups(storage, "fort"))[0]?.volumes?.held ?? [];
    const { api, disk } = await openLocalMover({ keepsSnapshotPaths: true });
    const run = { api, report: () => undefined, signal: new AbortController().signal };
    const disks = await readDisks(api, { ...run, nodes: ["oak"] });
    const effects = held.map(
      ({ claim, snapshot }) => ({ kind: "restore-volume", claim, snapshot, taken: "", backup: "" }) as const,
    );

    await restoreAllVolumes(
      { ...run, repository, disks, effects, command: "" },
      placeVolumes(held, { disks, bindings: [], consumers: [] }, false),
    );

    const folder = join(disk, "volumes/shop/files");
    expect(await readFile(join(folder, "report"), "utf8")).toBe(`${release}\n`);
    expect(await readFile(join(folder, "sub/größe"))).toEqual(EVERY_BYTE);
    expect(await readlink(join(folder, "link"))).toBe("report");
    expect(await lstat(folder)).toMatchObject({ uid: 70, gid: 71, mode: 0o42750 });
    expect(await lstat(join(folder, "report"))).toMatchObject({ uid: 70, gid: 71, mode: 0o100640 });
  });

  it.each([
    ["de5d05f8", "files report", "fort-20260402T000000.000Z", "de5d05f8\n"],
    ["2604a265", "files report", "fort-20260502T000000.000Z", "2604a265\n"],
    // Only NAME.kept lists this snapshot.
    ["d7571582", "photos 7", "fort-20260602T000000.000Z", "\0".repeat(10_000)],
  ] as const)("of %s gives up the file %s without a cluster", async (release, file, backup, content) => {
    const cwd = await copyReleased(release);
    const env = { HOME: cwd, PATH: process.env["PATH"], CASTLE_AGE_IDENTITY: RELEASED_IDENTITY.reveal() };
    const [claim = "", name = ""] = file.split(" ");
    const from = ["--backup", `${backup}.castle-backup.age`];
    expect(await castle({ cwd, env }, "backup", "extract", claim, name, ...from)).toMatchObject({ exit: 0 });
    expect(await readFile(join(cwd, name), "utf8")).toBe(content);
  });
});
