import { randomBytes } from "node:crypto";
import { cp, mkdir, readdir, readFile, rm, stat, utimes, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { beforeEach, describe, expect, it } from "vitest";
import { addPassword } from "../../src/cluster/backup/volumes/passwords.ts";
import { runRestic as runInMover } from "../../src/cluster/backup/volumes/restic.ts";
import { runLocalRestic, verifyVolumes } from "../../src/cluster/backup/verify/verify-volumes.ts";
import { volumePath } from "../../src/manifests/platform/storage/layout.ts";
import { Secret } from "../../src/support/secret.ts";
import { canRunLab } from "../fixtures/parts.ts";
import { type SftpServer, startSftpServer } from "../fixtures/sftp-server.ts";
import {
  api,
  backUp,
  command,
  fill,
  listSnapshots,
  repository,
  restic,
  root,
  runRestic,
  setUp,
  signal,
  snapshotOf,
  succeed,
  useLocation,
} from "./backup/folder-cluster.ts";

let nas: SftpServer;
beforeEach(setUp);

const onShare = (name = "") => join(nas.share, "fort", name);
const listFiles = async (pattern: RegExp) =>
  (await readdir(onShare(), { recursive: true }).catch(() => [])).filter((name) => pattern.test(name));
const listBackups = () => listFiles(/\.age$/);
const PARTIAL = /castle-upload|restic-temp/;
const failure = (text: string) => ({ code: "backup/place", message: expect.stringContaining(text) });
const waitForFile = (pattern: RegExp) =>
  expect.poll(() => listFiles(pattern), { interval: 5, timeout: 120_000 }).not.toEqual([]);

async function expectRestored(snapshot: string, expected: Buffer) {
  const target = join(root, "restored");
  const args = ["restore", `${snapshot}:${join(root, "w1/volumes/home/photos")}`, "--target", target];
  await runInMover(api, { repository, node: "w1", args, signal });
  expect((await readFile(join(target, "0"))).equals(expected)).toBe(true);
  await runRestic("unlock", "--remove-all");
  await runRestic("check", "--read-data");
}

/** A verification looks for the files where a real mover has them. */
async function saveAtMoverPath({ volumes }: Awaited<ReturnType<typeof backUp>>) {
  const path = volumePath({ namespace: "home", name: "photos" }).slice(1);
  await cp(join(root, "w1/volumes/home/photos"), join(root, path), { recursive: true });
  const { stdout } = await runRestic("backup", "--json", "--quiet", path);
  return (volumes?.held ?? []).map((one) => ({ ...one, snapshot: JSON.parse(stdout).snapshot_id }));
}

const readPhoto = () => readFile(join(root, "w1/volumes/home/photos/0"));

describe.skipIf(!canRunLab)(
  "OpenSSH, with an account that has only SFTP in a chroot",
  { timeout: 300_000 },
  () => {
    beforeEach(async () => {
      nas = await startSftpServer();
      useLocation(nas.openStorage("fort"));
      await nas.trust(root);
      await nas.addOwnerKey(root);
      return () => nas.stop();
    }, 900_000);

    it("replaces a file, reads ranges, and keeps files private", async () => {
      const { storage } = repository;
      const content = randomBytes(3e6);
      await Promise.all(["a/b/c", "a/b/empty"].map((name) => storage.write(name, Buffer.of())));
      await storage.write("a/b/c", content);
      expect((await storage.read("a/b/c"))?.equals(content)).toBe(true);
      expect(await storage.read("a/b/c", { start: 5, end: 40_000 })).toEqual(content.subarray(5, 40_001));
      expect(await storage.read("a/b/c", { start: 3e6 - 2, end: 4e6 })).toEqual(content.subarray(-2));
      expect(await storage.read("a/b/empty")).toEqual(Buffer.of());
      expect(await storage.list()).toEqual([]);
      const modes = await Promise.all(
        ["", "a/b/c"].map(async (name) => (await stat(onShare(name))).mode & 0o777),
      );
      expect(modes).toEqual([0o700, 0o600]);
    });

    it("does not take a folder that it may not read for an empty one", async () => {
      await mkdir(onShare(), { mode: 0o700 });
      await expect(repository.storage.list()).rejects.toMatchObject(
        failure("cannot be read: Permission denied"),
      );
      await expect(nas.openStorage("../volume1/backups").write("a", Buffer.of())).rejects.toMatchObject({
        hint: expect.stringContaining("chroot"),
      });
    });

    it("keeps restic away from the terminal, which it would give to its SFTP command", async () => {
      const [program, ids] = [join(root, "report-session"), join(root, "ids")];
      await writeFile(program, `#!/bin/sh\ncut -d' ' -f1,6 /proc/$$/stat >${ids}\n`, { mode: 0o755 });
      await runLocalRestic({ repository, restic: program, env: {}, signal, report() {} }, undefined, []);
      const [processId, session] = (await readFile(ids, "utf8")).trim().split(" ");
      expect(session).toBe(processId);
    });

    it("takes, expires, verifies, and restores backups of volumes", async () => {
      await fill("photos", 3, 1e6);
      await backUp();
      await fill("photos", 3, 1e6);
      const second = await backUp();
      expect([await listBackups(), await listSnapshots()]).toEqual([[second.name], [snapshotOf(second)]]);
      const run = { repository, restic, env: {}, report: () => undefined, signal, folder: undefined };
      const held = await saveAtMoverPath(second);
      expect(await verifyVolumes(run, held)).toEqual({
        same: ["home/photos"],
        failed: [],
      });
      await addPassword({ restic, signal }, { ...repository, key: new Secret("next") }, [repository.key]);
      expect(await listFiles(/keys\//)).toHaveLength(2);
      expect(await succeed(`backup list --from ${nas.url}/fort`)).toContain(second.name);
      await succeed(`volumes restic --from ${nas.url}/fort -- check --quiet --no-cache`);
      await expectRestored(snapshotOf(second), await readPhoto());

      for (const pack of await listFiles(/data\/..\/./)) await rm(onShare(pack));
      expect((await verifyVolumes(run, held)).failed).toHaveLength(1);
    });

    it("says that it is full, keeps the earlier backups, and is freed by a prune", async () => {
      await nas.resize("8m");
      await fill("photos", 1, 2.5e6);
      await backUp({});
      await fill("photos", 1, 2.5e6);
      const [last, photo] = [await backUp({}), await readPhoto()];
      await fill("photos", 1, 4e6);
      const hint = expect.stringContaining("castle backup prune");
      await expect(backUp({})).rejects.toMatchObject({ ...failure("no space left on device"), hint });
      await expect(repository.storage.write(last.name, randomBytes(4e6))).rejects.toMatchObject({
        ...failure("is full"),
        hint,
      });
      expect([(await listBackups()).length, await listFiles(PARTIAL)]).toEqual([2, []]);
      await writeFile(join(nas.share, "films"), Buffer.alloc(9e6)).catch(() => undefined);
      await expect(backUp({})).rejects.toMatchObject({ code: "backup/place", hint });
      expect((await command(`backup prune --to ${nas.url}/fort`)).stderr).toContain("too little room");
      await succeed(`backup prune --to ${nas.url}/fort --keep 1`);
      expect(await listBackups()).toEqual([last.name]);
      await expectRestored(snapshotOf(last), photo);
      await fill("photos", 1, 2e6);
      expect((await backUp({})).volumes?.missing).toEqual([]);
    });

    describe.each([
      ["falls asleep", "did not respond within 10 s", () => nas.sleep(), () => nas.wake()],
      ["is disconnected", "The SFTP server [127.0.0.1]", () => nas.proxy.cut(), () => nas.proxy.reopen()],
    ])("that %s", (_, message, fail, recover) => {
      beforeEach(() => useLocation(nas.openStorage("fort", { deadline: 10_000 })));

      it("during an upload keeps the file as it was", async () => {
        const { storage } = repository;
        await storage.write("file", Buffer.from("before"));
        const upload = storage.write("file", Buffer.alloc(3e8)).catch((error: unknown) => error);
        await waitForFile(PARTIAL);
        await fail();
        expect(await upload).toMatchObject(failure(message));
        await expect(storage.list()).rejects.toMatchObject(failure(message));
        await recover();
        expect(await storage.list()).toMatchObject([{ name: "file" }]);
        expect(String(await storage.read("file"))).toBe("before");
        const [partial = ""] = await listFiles(PARTIAL);
        await nas.openStorage("fort").remove("other");
        await utimes(onShare(partial), 0, 0);
        await nas.openStorage("fort").remove("other");
        expect(await listFiles(PARTIAL)).toEqual([]);
      });

      it("during a backup of volumes gives no backup, and the next one cleans up", async () => {
        await fill("photos", 1);
        const [first, photo] = [await backUp(), await readPhoto()];
        await fill("photos", 1, 6e7);
        const backup = backUp().catch((error: unknown) => error);
        await waitForFile(/data\/.*restic-temp/);
        await fail();
        expect(await backup).toMatchObject(failure(message));
        await recover();
        expect([await listBackups(), await listSnapshots()]).toEqual([[first.name], [snapshotOf(first)]]);
        await fill("photos", 1);
        expect((await backUp({ count: 2 })).volumes?.missing).toEqual([]);
        expect(await listFiles(PARTIAL)).toEqual([]);
        await expectRestored(snapshotOf(first), photo);
      });

      it("during a verification is not taken for damage", async () => {
        await fill("photos", 1, 1.5e8);
        const held = await saveAtMoverPath(await backUp());
        const run = { repository, restic, env: {}, signal, folder: undefined };
        await expect(
          verifyVolumes({ ...run, report: ({ type }) => void (type === "progress" && fail()) }, held),
        ).rejects.toMatchObject(failure(message));
      });
    });
  },
);
