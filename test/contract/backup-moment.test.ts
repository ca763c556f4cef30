import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdir, readdir, readFile, stat, statfs } from "node:fs/promises";
import { join } from "node:path";
import * as fc from "fast-check";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import type { LiveVolume } from "../../src/cluster/backup/volumes/point-in-time/live-volume.ts";
import type { MomentResult } from "../../src/cluster/backup/volumes/point-in-time/read-moment.ts";
import { listIds } from "../../src/cluster/backup/volumes/repository.ts";
import { CastleError } from "../../src/support/errors/castle-error.ts";
import { run } from "../../src/support/run.ts";
import { part } from "../fixtures/parts.ts";
import { openMomentNode } from "./backup/moment-node.ts";

const restic = await part("restic");

const shell = async (cwd: string, script: string) => (await run("bash", ["-ec", script], { cwd })).stdout;

/** Everything that a restore preserves, for each entry. */
const describeTree = (folder: string) =>
  shell(
    folder,
    String.raw`export LC_ALL=C
    { find . -mindepth 1 \( -type d -printf '%p %m %U %G %T@\n' -o -printf '%p %y %m %U %G %T@ %s %n %l\n' \)
      find . -type f -exec sha256sum {} +; find . -mindepth 1 -exec getfattr -hd {} + | paste -s; } | tr '\t' '\n' | sort | cat -v`,
  );

/** Runs a script in the claim's folder right after its first read. */
function changeAfterRead(folder: string, script: string) {
  let isFirst = true;
  return ({ read }: LiveVolume) => ({
    read: async () => {
      const held = await read();
      if (isFirst) await shell(folder, script);
      isFirst = false;
      return held;
    },
  });
}

/** Writes 1, 2, 3… to each place in turn, so at any moment they descend by at most one. */
const count = (places: readonly (readonly [string, number])[]) => `
const places = ${JSON.stringify(places)}.map(([path, at]) => [fs.openSync(path, fs.constants.O_RDWR | fs.constants.O_CREAT), at]);
for (let next = 1; ; next += 1) {
  for (const [file, at] of places) fs.writeSync(file, String(next).padStart(12), at);
  if (next === 1) fs.writeSync(1, "started");
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1);
}`;

async function expectOneMoment(folder: string, places: readonly (readonly [string, number])[]) {
  const numbers = await Promise.all(
    places.map(async ([path, at]) =>
      Number((await readFile(join(folder, path))).toString("latin1", at, at + 12)),
    ),
  );
  const [first = 0] = numbers;
  expect(first).toBeGreaterThan(1);
  expect(numbers).toEqual(
    numbers.map((number) => Math.min(first, Math.max(first - 1, number))).toSorted((a, b) => b - a),
  );
}

const MB = 1_000_000;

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
    await shell(node.claims, "mkdir data; printf 0 >data/map");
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
  });

  it.each([
    ["its pod may not be paused", ["data"], /^pod shop\/db has castle.dev\/backup-pause: "false"$/],
    ["its writer is no pod", undefined, /^something other than its pods kept writing to it$/],
  ])("is not claimed if %s, but the files are stored, and their databases named", async (_, used, reason) => {
    const node = await openMomentNode(restic);
    await shell(
      node.claims,
      "mkdir -p data/pg other; echo 17 >data/pg/PG_VERSION; echo x >data/postgres.pdf; sqlite3 data/app 'create table t(a)'",
    );
    await node.start("db", count([["data/db", 0]]), used, {
      annotations: { "castle.dev/backup-pause": "false" },
    });
    const { held } = await node.backUp();
    expect(held.map(({ consistency }) => consistency)).toEqual([
      { pointInTime: false, reason: expect.stringMatching(reason), databases: ["PostgreSQL", "SQLite"] },
      { pointInTime: true },
    ]);
    expect(await readdir(join(await node.restore(held), "data"))).toContain("db");
  });

  it("is not claimed if the copy needs more time than the pod's probe tolerates", async () => {
    const node = await openMomentNode(restic);
    await shell(node.claims, "mkdir data; head -c 200000000 /dev/zero >data/db");
    const livenessProbe = { failureThreshold: 1, timeoutSeconds: 0.01 };
    await node.start("db", count([["data/db", 0]]), ["data"], { container: { livenessProbe } });
    expect((await node.backUp()).held[0]?.consistency).toMatchObject({
      pointInTime: false,
      reason: "copying what had changed needs a pause of more than 0.005 s",
    });
    expect(await node.isFrozen("db")).toBe(false);
  });
});
