import { afterAll, beforeAll, describe, expect, it, vi } from "vitest";
import { canRunLab } from "../fixtures/parts.ts";
import { CastleCommand, EVENTUALLY } from "./castle-command.ts";
import { NodeVolume } from "./node-volume.ts";
import { stopAfterFailure } from "./one-castle.ts";

const WORKER = "t-promise-worker-1";
const NODES = "nodes: { controlPlanes: { count: 1 }, workers: { count: 1 } }\n";
const RESTORE = ["volumes", "restore", "default/photos"];

describe.skipIf(!canRunLab)("the data of hostPath volumes without a node affinity", () => {
  let castle: CastleCommand;
  let photos: NodeVolume;

  const select = (...exclude: string[]) =>
    castle.spec(`${NODES}backup: ${JSON.stringify({ volumes: { include: ["*/*"], exclude } })}\n`);
  const runIn = (name: string, script: string) =>
    castle.kubectl("exec", `deployment/${name}`, "--", "sh", "-euc", `cd /data; ${script}`);
  const write = (name: string, file: string) => runIn(name, `head -c 2000000 /dev/urandom >${file}`);
  const waitFor = (name: string) =>
    vi.waitUntil(async () => (await new NodeVolume(castle, name).read()).length > 0, EVENTUALLY);
  const hash = async (name: string) => {
    await waitFor(name);
    return runIn(name, "sha256sum *.jpg");
  };
  const listHolds = () =>
    castle.kubectl("get", "validatingadmissionpolicybindings", "-l=castle.dev/hold", "-o=name");
  const isOverwriting = async () =>
    (await castle.kubectl("get", "validatingadmissionpolicies", "-o=json")).includes("overwrites");
  /** Sends the signal as soon as the restore has saved the claim, and has recorded the overwrite. */
  const interruptRestore = async (signal: "SIGKILL" | "SIGHUP") => {
    const command = castle.start(...RESTORE, "--yes");
    await vi.waitUntil(isOverwriting, { ...EVENTUALLY, interval: 1 });
    command.kill(signal);
    await command;
  };

  beforeAll(async () => {
    castle = await CastleCommand.prepare("t-promise");
    await select();
    await castle.run("up");
    photos = new NodeVolume(castle, "photos");
    await photos.deploy(WORKER, { isPinned: false });
    await write("photos", "wedding.jpg");
    await castle.run("backup");
  });
  afterAll(() => castle.remove());

  stopAfterFailure();

  it("stays if the terminal of a restore is closed", async () => {
    await write("photos", "newer.jpg");
    const current = await hash("photos");
    await interruptRestore("SIGHUP");
    expect(await listHolds()).toBe("");
    await castle.run("up");
    expect(await hash("photos")).toBe(current);
  });

  it.each(["--cancel", "exclude"])(
    "is not overwritten by up after a killed restore, which %s ends",
    async (way) => {
      const current = await hash("photos");
      await interruptRestore("SIGKILL");
      expect((await castle.try("up", "--dry-run")).stdout).toContain("overwrite the volumes default/photos");
      expect((await castle.try("up")).stderr).toMatch(/overwrite the volumes default\/photos.*--cancel/s);
      if (way === "exclude") await select("default/photos");
      await castle.run(...(way === "exclude" ? ["up"] : [...RESTORE, way]));
      await select();
      expect(await listHolds()).toBe("");
      expect(await hash("photos")).toBe(current);
    },
  );

  it("returns to a replaced worker while its application is stopped, and stays in the backups", async () => {
    await castle.run("backup");
    await castle.run(...RESTORE, "--yes");
    const saved = await hash("photos");
    await castle.kubectl("scale", "deployment/photos", "--replicas=0");
    await castle.kubectl("wait", "--for=delete", "pod", "-l=name=photos");
    const { exitCode, stderr } = await castle.try("replace", WORKER, "--yes");
    expect([exitCode, stderr]).toEqual([0, expect.stringContaining("default/photos in snapshot")]);
    await castle.kubectl("scale", "deployment/photos", "--replicas=1");
    expect(await hash("photos")).toBe(saved);
    await castle.run("backup", "--keep=1");
    expect(await castle.run("volumes", "restic", "--", "ls", "latest")).toContain("wedding.jpg");
  });

  it("returns with a claim inside its folder", async () => {
    await new NodeVolume(castle, "inbox").deploy(WORKER, { path: "/var/photos/inbox", isPinned: false });
    await write("inbox", "scan.jpg");
    const saved = [await hash("photos"), await hash("inbox")];
    const { volumes } = JSON.parse(await castle.run("backup", "-o", "json"));
    const [inbox, { files, bytes, own }] = volumes.held;
    expect(own).toEqual({ files: files - inbox.files, bytes: bytes - inbox.bytes, except: ["inbox"] });
    await castle.run("replace", WORKER, "--yes");
    expect([await hash("photos"), await hash("inbox")]).toEqual(saved);
  });

  it("is restored around the files of a newer claim inside its folder", async () => {
    const saved = await hash("photos");
    await new NodeVolume(castle, "books").deploy(WORKER, { path: "/var/photos/more/books" });
    await Promise.all([write("books", "cover.jpg"), write("photos", "unwanted.jpg")]);
    const books = await hash("books");
    const { exitCode, stderr } = await castle.try(...RESTORE, "--yes");
    expect([exitCode, stderr]).toEqual([
      0,
      expect.stringContaining("overwrite the volumes default/photos, default/inbox"),
    ]);
    expect([await hash("photos"), await hash("books")]).toEqual([saved, books]);
  });
});
