import { copyFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { generateIdentity, identityToRecipient } from "age-encryption";
import { execa } from "execa";
import { describe, expect, it, vi } from "vitest";
import { sealBackup } from "../../src/cluster/backup/files/archive.ts";
import type { BackupVolumes } from "../../src/formats/backup/contents.ts";
import { backupFileName } from "../../src/formats/backup/file-name.ts";
import { createFolderStorage } from "../../src/clients/storage/folder.ts";
import { formatSidecars } from "../../src/formats/backup/sidecars.ts";
import { readBackups, writeProof } from "../../src/cluster/backup/files/stored-backups.ts";
import { loadCastle } from "../../src/cluster/config/spec-file.ts";
import type { StepEvent } from "../../src/support/journal/step.ts";
import { verifyVolumes } from "../../src/cluster/backup/verify/verify-volumes.ts";
import { Secret } from "../../src/support/secret.ts";
import { sha256 } from "../../src/support/sha256.ts";
import { DISK_PATH } from "../../src/formats/cluster/data-disk.ts";
import { rereadData } from "../../src/cluster/backup/volumes/reread.ts";
import { castle, fakeTerminal } from "../fixtures/cli-context.ts";
import { openLocalMover } from "../fixtures/local-mover.ts";
import { canRunLab, part } from "../fixtures/parts.ts";
import { encodeSnapshot } from "../fixtures/simulation/world/snapshot.ts";
import { addLineage } from "../../src/formats/backup/origin.ts";

const restic = await part("restic");
const identity = await generateIdentity();
const SNAPSHOT = encodeSnapshot(
  ["files", "db-1", "db-2", "cache", "media", "unlisted", "deleted"].map((name, index) => ({
    apiVersion: "v1",
    kind: "PersistentVolume",
    metadata: { name, resourceVersion: String(index + 1) },
    spec: { storageClassName: "own", claimRef: { namespace: "shop", name } },
    status: { phase: name === "deleted" ? "Released" : "Bound" },
  })),
);

/** Only the database has a pack of this size. */
const PACK = "$(find $RESTIC_REPOSITORY/data -size +500k)";
const DAMAGE = `dd if=/dev/zero of=${PACK} bs=1k seek=9 count=1 conv=notrunc`;

async function backUpVolumes(sh: (script: string) => Promise<string>): Promise<BackupVolumes> {
  await sh(String.raw`restic init; mkdir -p $SHOP/files/inner; cd $SHOP/files; echo a >rows; echo b >ROWS; : >empty
    ln rows "$(printf 'größe\377')"; ln -s rows link; mkfifo pipe; echo c >inner/$(printf %0200d 1); chmod 0 inner rows`);
  const backUp = async (name: string, method: "files" | "base-backup", words: string) => {
    const summary = JSON.parse(await sh(`restic backup --no-cache --json --quiet ${words}`));
    const { snapshot_id: snapshot, total_bytes_processed: bytes, total_files_processed: files } = summary;
    const source = { storageClass: "own", method };
    return { claim: `shop/${name}`, node: "oak", disk: name, snapshot, bytes, files, hook: false, source };
  };
  const stream = "--stdin-filename $SHOP/db-1/base.tar --stdin-from-command -- head -c 1000000 /dev/urandom";
  const held = [
    { ...(await backUp("files", "files", "$SHOP/files")), consistency: { pointInTime: true } },
    { ...(await backUp("db-1", "base-backup", stream)), covers: ["shop/db-2"] },
  ];
  const foreign = [
    { claim: "shop/cache", storageClass: "own", excluded: true },
    { claim: "shop/media", storageClass: "own", reason: "it is a file share" },
  ];
  return { held, foreign, missing: [], disks: [] };
}

/** A backup of a cluster without `storage`, and the command line of a user who is not root. */
async function openBackup(snapshot = SNAPSHOT) {
  vi.stubEnv("PATH", `${dirname(restic)}:${process.env["PATH"]}`);
  const { api, disk: cwd } = await openLocalMover();
  await copyFile(new URL("../../examples/rack/castle.yaml", import.meta.url), join(cwd, "castle.yaml"));
  const context = await loadCastle(fakeTerminal({ cwd }).context, "castle.yaml");
  const storage = createFolderStorage(cwd);
  const repository = { storage, castle: context.castle.name, key: new Secret("key") };
  const variables = {
    RESTIC_REPOSITORY: join(cwd, `${repository.castle}.volumes`),
    RESTIC_PASSWORD: "key",
    SHOP: `.${DISK_PATH}/volumes/shop`,
  };
  const sh = async (script: string) => (await execa("sh", ["-ec", script], { cwd, env: variables })).stdout;
  const volumes = await backUpVolumes(sh);
  const name = backupFileName({ ...repository, taken: context.now() });
  const about = { cluster: "id", authority: "", talos: "v1.13.2", kubernetes: "v1.35.1", volumes };
  const [taken, etcd] = [context.now().toISOString(), { revision: "7", objects: 7 }];
  const manifest = { format: 1, castle: repository.castle, taken, etcd, ...about } as const;
  const configuration = { spec: "", files: new Map(), secrets: new Map([["volumes-key", repository.key]]) };
  const sealed = await sealBackup({ manifest, snapshot, configuration }, await identityToRecipient(identity));
  await storage.write(name, sealed);
  for (const [file, content] of formatSidecars(
    name,
    addLineage({ cluster: "id", hypervisor: "pve" }),
    volumes,
  ))
    await storage.write(file, content);
  const env = { ...context.env, PATH: process.env["PATH"], CASTLE_AGE_IDENTITY: identity };
  return {
    session: { ...context, api, repository, restic, disks: [] },
    sh,
    volumes,
    run: (line: string, uid = 1000) => castle({ cwd, env, uid }, ...line.replace("FILE", name).split(" ")),
    markRestored: () => writeProof(storage, name, { sha256: sha256(sealed), at: taken, objects: 7 }),
    readProof: async () => (await readBackups(storage, repository.castle))[0]?.proof,
  };
}

describe.skipIf(!canRunLab)("verification without a lab", () => {
  it("reads all data, records its level, and names what the backup lacks", async () => {
    const { run, readProof } = await openBackup();
    const { stdout, stderr, exit } = await run("backup verify FILE");
    expect({ exit, stderr }).toMatchObject({ exit: 0 });
    expect(stdout.trim().split("\n").slice(1)).toEqual([
      "  + shop/files: backed up",
      "  + shop/db-1: backed up (base backup)",
      "  + shop/db-2: backed up (with shop/db-1)",
      "  - shop/cache: excluded",
      "  ! shop/media: not protected (it is a file share)",
      "  ! shop/unlisted: not protected (storage class own)",
      expect.stringContaining("backup.volumes.include"),
      "Verified (data only): the archive and its snapshot of 7 objects are intact, but the backup lacks the data of shop/media, shop/unlisted (not protected) and shop/cache (excluded)",
      "Verified (data only): the files of volume shop/files match their hashes",
      "Verified (data only): the files of volume shop/db-1 match their hashes",
      "No cluster was started from the backup. Only root can start a lab",
    ]);
    expect(await readProof()).toMatchObject({ level: "data", objects: 7 });
    expect((await run("backup list --from .")).stdout).toMatch(
      /\(data only\) +2 volumes .*, 1 not protected, 1 excluded\n[^]*shop\/media: not protected/,
    );
  });

  it("keeps the record of a restore until the data is damaged", async () => {
    const { run, sh, readProof, markRestored, session, volumes } = await openBackup();
    expect(await verifyVolumes(session, volumes.held)).toEqual({
      same: ["shop/files", "shop/db-1"],
      failed: [],
      databases: { checked: 0, damaged: [], unchecked: [] },
    });
    await markRestored();
    const earlier = await readProof();
    expect((await run("backup verify FILE --no-lab -o json", 0)).stdout).toMatch(
      /"proved": ?true,\s*"level": ?"data"/,
    );
    expect(await readProof()).toEqual(earlier);
    await sh(DAMAGE);
    expect(await run("backup verify FILE")).toMatchObject({
      exit: 3,
      stdout: expect.stringMatching(/✗ volume shop\/db-1: .* is damaged/),
    });
    expect(await readProof()).toBeUndefined();
  });

  it("finds a damaged folder and a missing pack", async () => {
    const { run, sh, volumes } = await openBackup();
    const folder = `${volumes.held[0]?.snapshot}:${DISK_PATH}/volumes/shop/files/inner`;
    const id = await sh(`restic --no-cache cat tree ${folder} | sha256sum | cut -c-64`);
    const indexes = await sh("ls $RESTIC_REPOSITORY/index | xargs -n1 restic --no-cache cat index");
    const [, pack, offset] =
      new RegExp(`"(\\w{64})","blobs":[^\\]]*"${id}","type":"tree","offset":(\\d+)`).exec(indexes) ?? [];
    await sh(
      `rm ${PACK}; cd $RESTIC_REPOSITORY; dd if=/dev/zero of=$(ls data/*/${pack}) bs=1 seek=${offset} count=8 conv=notrunc`,
    );
    expect(await run("backup verify FILE")).toMatchObject({
      exit: 3,
      stdout: expect.stringMatching(
        /✗ volume shop\/files: .* readable files .*\n.*db-1: .* pack \w+ is missing/,
      ),
    });
  });

  it("finds a damaged snapshot", async () => {
    const { run, readProof, markRestored } = await openBackup(Buffer.from(SNAPSHOT).fill(1, 200, 201));
    await markRestored();
    expect((await run("backup verify FILE")).stderr).toContain("its SHA-256 does not match");
    expect(await readProof()).toBeUndefined();
  });
});

it.skipIf(!canRunLab)("the schedule rereads one part a day, and stays at a damaged one", async () => {
  const { session, sh } = await openBackup();
  const reread = async (day: number) => {
    const events: StepEvent[] = [];
    await rereadData({ ...session, writer: "lineage" }, "oak", {
      report: (event) => events.push(event),
      now: () => new Date(day * 86_400_000),
    });
    return events.find((event) => event.type === "finished")?.detail;
  };
  const setLast = (last: number) => sh(`echo '{"part":${last},"day":""}' >$RESTIC_REPOSITORY/reread.json`);
  expect([await reread(1), await reread(1), await reread(8)]).toEqual([
    "part 1 of 30",
    "part 1 of 30, earlier today",
    "part 2 of 30",
  ]);
  await setLast(30);
  expect(await reread(9)).toBe("part 1 of 30");

  // restic assigns a pack to a part by the first byte of its ID.
  await setLast(Number.parseInt(await sh(`basename ${PACK} | cut -c-2`), 16) % 30 || 30);
  await sh(DAMAGE);
  for (const day of [10, 11]) await expect(reread(day)).rejects.toMatchObject({ code: "backup/damaged" });
});
