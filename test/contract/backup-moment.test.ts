import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdir, readFile, stat, statfs } from "node:fs/promises";
import { join } from "node:path";
import * as fc from "fast-check";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import type { MomentResult } from "../../src/cluster/backup/volumes/point-in-time/read-moment.ts";
import { listIds } from "../../src/cluster/backup/volumes/repository.ts";
import { CastleError } from "../../src/support/errors/castle-error.ts";
import { part } from "../fixtures/parts.ts";
import { changeAfterRead, count, describeTree, expectOneMoment, MB, shell } from "./backup/moment-files.ts";
import { openMomentNode } from "./backup/moment-node.ts";

const restic = await part("restic");

describe("a snapshot of one moment", { timeout: 300_000 }, () => {
  it("has claims that one pod writes to in the same state, and leaves a repository that restic accepts", async () => {
    const node = await openMomentNode(restic);
    await shell(node.claims, "mkdir data log idle; echo photo >data/old; echo photo >idle/old");
    const places = [
      ["data/db", 0],
      ["log/wal", 0],
      ["data/db", 20 * MB],
    ] as const;
    await node.start("db", count(places), ["data", "log"]);
    await node.start("viewer", "console.log(1); setInterval(() => {}, 1000)", ["idle"]);
    const { held } = await node.backUp();
    expect(
      Object.fromEntries(held.map(({ claim, consistency, files }) => [claim, { ...consistency, files }])),
    ).toEqual({
      "shop/data": { pointInTime: true, pausedMs: expect.any(Number), files: 2 },
      "shop/log": { pointInTime: true, pausedMs: expect.any(Number), files: 1 },
      "shop/idle": { pointInTime: true, files: 1 },
    });
    expect(await node.isFrozen("db")).toBe(false);
    await expectOneMoment(await node.restore(held), places);
    expect((await listIds(node.repository, "snapshots")).toSorted()).toEqual(
      held.map(({ snapshot }) => snapshot).toSorted(),
    );
    await node.runRestic("prune");
    await node.runRestic("check", "--read-data");
    await expectOneMoment(await node.restore((await node.backUp()).held), places);
  });

  it("has every kind of change that was made during the read, without a pause", async () => {
    const node = await openMomentNode(restic);
    const data = join(node.claims, "data");
    await shell(
      node.claims,
      String.raw`mkdir -p data/{a/b,gone/deep,moved/deep,type,same}; cd data
      for name in a/b/kept a/edit gone/deep/x moved/deep/x type/x same/x file 'quo"te' 'back\slash' $'caf\xe9' größe $'line\nbreak' $'\u200b' '"inode":1'
      do echo "$name" >"$name"; done
      ln a/edit a/link; setfattr -n user.old -v 1 a/edit`,
    );
    const changes = String.raw`echo more >>a/edit; rm -r gone type file; mv moved a/b/here; echo file >type; mkdir file empty
      for name in $'new\xff' $'new\n"\\' née; do echo "$name" >"$name"; done; : >zero
      ln -s $'../tar\xfeget' link; mkfifo pipe; mknod null c 1 3; ln née a/second; setfattr -n user.new -v 2 née
      chown 12:34 zero; chmod 6751 zero; chmod 1777 empty; touch -d '1960-01-02 03:04:05.123456789' zero`;
    const { held } = await node.backUp(changeAfterRead(data, changes));
    expect(held).toMatchObject([{ consistency: { pointInTime: true, pausedMs: undefined } }]);
    expect(await describeTree(await node.restore(held))).toBe(await describeTree(node.claims));
    expect(await listIds(node.repository, "snapshots")).toHaveLength(1);
    await node.runRestic("check", "--read-data");
  });

  it.each([
    ["mv inbox/trip albums", "albums/trip/photo", "1"],
    ["echo 2 >inbox/trip/photo; setfattr -n user.sum -v 2 inbox/trip/photo", "inbox/trip/photo", "2"],
  ])("has the extended attributes after %s", async (change, path, value) => {
    const node = await openMomentNode(restic);
    await shell(
      node.claims,
      "mkdir -p data/{inbox/trip,albums}; cd data/inbox/trip; echo 1 >photo; setfattr -n user.sum -v 1 photo",
    );
    const { held } = await node.backUp(changeAfterRead(join(node.claims, "data"), change));
    expect(
      (await shell(await node.restore(held), `getfattr --only-values -n user.sum data/${path}`)).trim(),
    ).toBe(value);
  });

  it("is not stored while a prune runs, which would delete its trees", async () => {
    const node = await openMomentNode(restic);
    await shell(node.claims, "mkdir data; echo 1 >data/file");
    const write = node.repository.storage.write.bind(node.repository.storage);
    let prune: ChildProcess | undefined;
    onTestFinished(() => void prune?.kill("SIGKILL"));
    vi.spyOn(node.repository.storage, "write").mockImplementation(async (name, content) => {
      if (name.includes("/data/")) {
        prune = spawn(restic, ["prune", "--no-cache", "--limit-download=1"], {
          env: { RESTIC_REPOSITORY: join(node.root, "place/fort.volumes"), RESTIC_PASSWORD: "key" },
          stdio: "ignore",
        });
        await vi.waitUntil(async () => (await listIds(node.repository, "locks")).length > 0, 30_000);
        prune.kill("SIGSTOP");
      }
      return write(name, content);
    });
    await expect(node.backUp(changeAfterRead(node.claims, "echo 2 >data/file"))).rejects.toMatchObject({
      code: "backup/locked",
    });
    prune?.kill("SIGCONT");
    await expect.poll(() => prune?.exitCode).toBe(0);
    await node.runRestic("prune");
    await node.runRestic("check");
  });

  it("needs no watcher for a claim whose pods are stopped", async () => {
    const node = await openMomentNode(restic);
    await shell(node.claims, "mkdir data; echo 1 >data/file");
    vi.spyOn(node.pods, "provideWatcher").mockRejectedValue(
      new CastleError("volume/not-mounted", { message: "no image" }),
    );
    const records = [await node.backUp(), await node.backUp(undefined, true)].map(
      ({ held }) => held[0]?.consistency,
    );
    expect(records).toEqual([
      { pointInTime: false, reason: "castle could not watch it: no image", databases: [] },
      undefined,
    ]);
  });

  it("equals the volume after random changes", async () => {
    const path = fc
      .array(fc.constantFrom("a", "b", "c"), { minLength: 1, maxLength: 3 })
      .map((names) => names.join("/"));
    const verbs = [
      "mkdir -p $1",
      "date +%N >$1",
      "date +%N >>$1",
      "rm -r $1",
      "mv $1 $2",
      "ln $1 $2",
      "ln -s x $1",
      "chmod 700 $1",
    ];
    const step = fc
      .tuple(fc.constantFrom(...verbs), path, path)
      .map(([verb, one, two]) => `set ${one} ${two}; ${verb} || true`);
    const script = fc
      .array(step, { minLength: 25, maxLength: 25 })
      .map((steps) => `exec 2>/dev/null\n${steps.join("\n")}`);
    const node = await openMomentNode(restic);
    const data = join(node.claims, "data");
    await mkdir(data);
    for (const [before, during] of fc.sample(fc.tuple(script, script), { seed: 121, numRuns: 5 })) {
      await shell(data, before);
      const { held } = await node.backUp(changeAfterRead(data, `${during}\ndate +%N >>log`));
      expect(held[0]?.consistency?.pointInTime).toBe(true);
      expect(await describeTree(await node.restore(held))).toBe(await describeTree(node.claims));
    }
  });

  it("is not claimed if a folder was away while restic read", async () => {
    const node = await openMomentNode(restic);
    await shell(node.claims, "mkdir -p data/album/2020; echo photo >data/album/2020/one");
    const { held } = await node.backUp(({ read }) => ({
      read: async () => {
        await shell(node.claims, "mv data/album ..");
        const held = await read();
        await shell(node.claims, "mv ../album data");
        return held;
      },
    }));
    expect(held[0]?.consistency).toMatchObject({
      pointInTime: false,
      reason: expect.stringContaining("moved"),
    });
    expect(await listIds(node.repository, "snapshots")).toEqual([held[0]?.snapshot]);
  });

  it("reads a finished upload again, instead of copying it during a pause", async () => {
    const node = await openMomentNode(restic);
    await shell(node.claims, "mkdir data; echo photo >data/old");
    let reads = 0;
    const { held } = await node.backUp((volume) => {
      const { read } = changeAfterRead(join(node.claims, "data"), "seq 600 | xargs touch; sleep 11")(volume);
      return { read: () => read().finally(() => (reads += 1)) };
    });
    expect([reads, held[0]?.files, held[0]?.consistency?.pointInTime]).toEqual([2, 601, true]);
    expect(await describeTree(await node.restore(held))).toBe(await describeTree(node.claims));
    expect(await listIds(node.repository, "snapshots")).toHaveLength(1);
  });

  it("covers a program that keeps writing to other files of a large volume", async () => {
    const node = await openMomentNode(restic);
    await shell(
      node.claims,
      "mkdir data; cd data; for folder in $(seq 0 39); do mkdir $folder; (cd $folder; seq 0 999 | xargs touch); done",
    );
    const fill = `for (let next = 0; ; next += 1) {
      fs.appendFileSync("data/" + (next % 40) + "/" + Math.floor(next / 40), "x");
      if (next === 0) fs.writeSync(1, "started");
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 50);
    }`;
    await node.start("mail", fill, ["data"]);
    const { held } = await node.backUp();
    expect(held[0]?.consistency?.pointInTime).toBe(true);
    const filled = await shell(
      await node.restore(held),
      "find data -type f -size +0 | awk -F/ '{ print $3 * 40 + $2 }' | sort -n",
    );
    const numbers = filled.trim().split("\n").map(Number);
    expect(numbers).toEqual(numbers.map((_, index) => index));
  });

  it("clones a large file on XFS, unseen by the application, and frees that space", async () => {
    const node = await openMomentNode(restic);
    await node.useXfs("400M");
    await shell(node.claims, "mkdir data; head -c 200000000 /dev/zero >data/db");
    const places = [
      ["data/db", 0],
      ["data/small", 0],
      ["data/db", 199 * MB],
    ] as const;
    await node.start("db", count(places), ["data"]);
    const { mtimeMs } = await stat(join(node.claims, "data"));
    const { held } = await node.backUp();
    expect(held).toMatchObject([{ bytes: 200 * MB + 12, consistency: { pointInTime: true } }]);
    await expectOneMoment(await node.restore(held), places);
    expect((await stat(join(node.claims, "data"))).mtimeMs).toBe(mtimeMs);
    await shell(node.claims, "truncate -s 0 data/db");
    await expect.poll(async () => (await statfs(node.claims)).bavail * 4096).toBeGreaterThan(250 * MB);
  });

  it("gives up a clone before it fills the volume", async () => {
    const node = await openMomentNode(restic);
    await node.useXfs("400M");
    await shell(node.claims, "mkdir data; head -c 200000000 /dev/zero >data/db");
    const overwrite =
      "for part in $(seq 0 18); do dd if=/dev/zero of=data/db bs=10M seek=$part count=1 conv=notrunc,fsync; sleep 0.2; done";
    vi.spyOn(node.pods, "provideMover").mockImplementation(() => shell(node.claims, overwrite));
    const { held } = await node.backUp(changeAfterRead(node.claims, "echo more >>data/db"));
    expect(held).toMatchObject([
      {
        bytes: 200 * MB,
        consistency: { pointInTime: false, reason: expect.stringContaining("would have filled") },
      },
    ]);
    expect(await listIds(node.repository, "snapshots")).toEqual([held[0]?.snapshot]);
  });

  it("ends although a file shrinks while it is copied", { timeout: 60_000 }, async () => {
    const node = await openMomentNode(restic);
    await shell(node.claims, "mkdir data; head -c 500000000 /dev/zero >data/log");
    const isCopying = "find ../../../tmp.*/copies -size +1M 2>/dev/null | grep -q .";
    const shrinking = shell(node.claims, `until ${isCopying}; do :; done; : >data/log`);
    const { held } = await node.backUp(changeAfterRead(node.claims, "echo more >>data/log"));
    await shrinking;
    expect(held).toMatchObject([{ bytes: 0, consistency: { pointInTime: true } }]);
  });

  it("copies nothing for which the node has no room", async () => {
    const node = await openMomentNode(restic);
    await shell(node.claims, "mkdir data; echo photo >data/old");
    const { held } = await node.backUp(
      changeAfterRead(node.claims, "for file in $(seq 100); do truncate -s 1T data/$file; done"),
    );
    expect(held).toMatchObject([
      { files: 1, consistency: { pointInTime: false, reason: expect.stringContaining("no room") } },
    ]);
  });

  it("has each write to a mapped page, although only the first after a flush changes the file's time", async () => {
    const node = await openMomentNode(restic);
    await shell(node.claims, "mkdir data; printf 0 >data/map; chmod 6777 data/map");
    const program =
      "import mmap, sys\nfile = open('data/map', 'r+b'); map = mmap.mmap(file.fileno(), 0)\nfor line in sys.stdin: map[0] = ord(line[0]); print(flush=True)";
    const writer = spawn("python3", ["-c", program], { cwd: node.claims });
    onTestFinished(() => void writer.kill());
    const write = (value: number) => {
      writer.stdin.write(`${value}\n`);
      return once(writer.stdout, "data");
    };
    const readBack = async ({ held }: MomentResult) =>
      readFile(join(await node.restore(held), "data/map"), "utf8");
    await write(1);
    const first = await node.backUp(({ read }) => ({
      read: () => read().then((held) => write(2).then(() => held)),
    }));
    await write(3);
    expect([await readBack(first), await readBack(await node.backUp())]).toEqual(["2", "3"]);

    // Here restic reads the file between two writes to one page, and that snapshot is the parent of the next.
    vi.spyOn(node.pods, "provideMover").mockRejectedValueOnce(
      new CastleError("volume/failed", { message: "no pod" }),
    );
    const failed = await node.backUp(({ read }) => ({
      read: () =>
        write(4)
          .then(read)
          .then((held) => write(5).then(() => held)),
    }));
    expect([await readBack(failed), await readBack(await node.backUp())]).toEqual(["4", "5"]);
    expect((await stat(join(node.claims, "data/map"))).mode & 0o7777).toBe(0o6777);
  });
});
