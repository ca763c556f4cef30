import { rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { killCommand } from "../fixtures/kill-command.ts";
import { serveOnLoopback } from "../fixtures/loopback-server.ts";
import { canRunLab } from "../fixtures/parts.ts";
import { CastleCommand, EVENTUALLY } from "./castle-command.ts";
import { NodeVolume } from "./node-volume.ts";
import { stopAfterFailure } from "./one-castle.ts";
import { machineNames } from "../../src/lab/machine/names.ts";

const [PLANE, WORKER] = ["t-single-cp-1", "t-single-worker-1"];
const VMIDS = { [PLANE]: 701, [WORKER]: 702 };
const overrides = Object.fromEntries(Object.entries(VMIDS).map(([name, vmid]) => [name, { vmid }]));
const NODES = `nodes: ${JSON.stringify({ controlPlanes: { count: 1 }, workers: { count: 1 }, overrides })}\n`;
const RESTORE = ["restore", "newest", "--yes"];

describe.skipIf(!canRunLab)("a restore of one control plane and a worker, each with a volume", () => {
  let castle: CastleCommand;
  let photos: NodeVolume;
  let notes: NodeVolume;
  let data: readonly string[];

  const onDisk = (node: string, path: string) =>
    join(machineNames({ lab: castle.name, state: castle.labs.state }, VMIDS[node] ?? 0).disk, path);
  const attempt = async (...args: string[]) => {
    const { exitCode, stdout } = await castle.try(...args, "-o", "json");
    return { exitCode, ...JSON.parse(stdout) };
  };

  beforeAll(async () => {
    castle = await CastleCommand.prepare("t-single");
    await castle.spec(NODES);
    await castle.run("up");
    [photos, notes] = [new NodeVolume(castle, "photos"), new NodeVolume(castle, "notes")];
    data = await Promise.all([photos.deploy(PLANE), notes.deploy(WORKER)]);
    await castle.run("backup");
  });
  afterAll(() => castle.remove());

  stopAfterFailure();

  it("pings after a backup only if it is complete, and in the usual place", async () => {
    const { url, requests } = await serveOnLoopback((_request, response) => response.end());
    const backUp = async (volumes: string, ...flags: string[]) => {
      await castle.spec(`${NODES}backup: { ping: "${url}/push"${volumes} }\n`);
      return castle.try("backup", ...flags);
    };
    const excluded = ", volumes: { exclude: [default/photos, default/notes] }";
    expect((await backUp("")).stderr).toContain("backup.ping was not called");
    expect(await backUp(excluded, "--to", "elsewhere")).toMatchObject({ exitCode: 0 });
    expect(requests).toHaveLength(0);
    expect(await backUp(excluded)).toMatchObject({ exitCode: 0 });
    expect(requests.map((request) => request.url)).toEqual(["/push"]);
    await castle.spec(NODES);
    await castle.run("backup");
  });

  it("refuses to wipe a volume without --accept-data-loss, also with the API down", async () => {
    await castle.run("lab", "power", "cut", PLANE);
    for (const flags of [["--dry-run"], []]) {
      const { code, message } = await attempt(...RESTORE, "--wipe", PLANE, ...flags);
      expect([code, message]).toEqual(["backup/data-loss", expect.stringContaining("default/photos")]);
      expect(message).not.toContain("default/notes");
    }
  });

  it("replaces a corrupt etcd after a kill, keeps both volumes, and restarts the worker's pods", async () => {
    await writeFile(onDisk(PLANE, "var/lib/etcd/member/snap/db"), Buffer.alloc(65_536, "corrupt"));
    expect(await killCommand(castle, RESTORE, "finished wipe")).toMatchObject({ at: "finished wipe" });
    expect(await attempt("up", "--yes")).toMatchObject({ code: "lifecycle/unfinished" });
    await castle.run(...RESTORE);
    await expect.poll(() => photos.read(), EVENTUALLY).toContain(data[0]);
    await expect.poll(() => notes.read(), EVENTUALLY).toEqual([data[1], expect.any(String)]);
  });

  it("names the claim that starts empty after an accepted wipe, and keeps the worker's", async () => {
    expect(await attempt(...RESTORE, "--wipe", PLANE, "--accept-data-loss")).toMatchObject({
      exitCode: 3,
      healthy: true,
      emptyClaims: ["default/photos"],
    });
    await expect.poll(() => notes.read(), EVENTUALLY).toContain(data[1]);
  });

  it("names the claims whose node was wiped or whose folder was deleted since the backup", async () => {
    await rm(onDisk(WORKER, "var/notes"), { recursive: true });
    expect(await attempt(...RESTORE, "--dry-run")).toMatchObject({
      emptyClaims: ["default/notes", "default/photos"],
    });
  });

  it("names the claims that new machines would not have", async () => {
    await castle.run("down", "--yes");
    expect(await castle.run(...RESTORE, "--dry-run")).toMatch(/start empty.*default\/notes, default\/photos/);
  });
});
