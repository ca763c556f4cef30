import { cp, readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { execa } from "execa";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { canRunLab, part } from "../fixtures/parts.ts";
import { CastleCommand } from "./castle-command.ts";
import { bootsOf, nodesOf } from "./cluster.ts";
import { stopAfterFailure } from "./one-castle.ts";
import { writeFileAtomic } from "../../src/support/write-file.ts";

const NAME = "t-revert";
const [SECRETS, WORKER] = [`${NAME}.secrets.age`, `${NAME}-worker-1`];
const NODES = "nodes: { controlPlanes: { count: 1 }, workers: { count: 1 } }\n";

const readError = async (computer: CastleCommand, line: string): Promise<unknown> =>
  JSON.parse((await computer.try(...line.split(" "), "-o", "json")).stdout);
const readAuthority = async (computer: CastleCommand) =>
  /\bca: (\S+)/.exec(await computer.run("talosconfig"))?.[1];
const remove = ({ folder }: CastleCommand, ...names: string[]) =>
  Promise.all(names.map((name) => rm(join(folder, name), { recursive: true, force: true })));

describe.skipIf(!canRunLab)("a secret store that has missed a rotation", () => {
  let castle: CastleCommand;
  /** A second computer, whose checkout is from before the rotation. */
  let other: CastleCommand;
  let boots: unknown;

  const git = (...args: string[]) =>
    execa("git", ["-c", "user.name=test", "-c", "user.email=test@example.org", ...args], {
      cwd: castle.folder,
    });

  async function expectUntouched(): Promise<void> {
    expect(await bootsOf(castle, await nodesOf(castle))).toEqual(boots);
  }

  beforeAll(async () => {
    castle = await CastleCommand.prepare(NAME);
    await castle.spec(NODES);
    await castle.run("up");
    boots = await bootsOf(castle, await nodesOf(castle));
    await git("init");
    await git("add", SECRETS);
    await git("commit", "-m", "Create");
    other = await castle.elsewhere();
    for (const name of ["config", SECRETS])
      await cp(join(castle.folder, name), join(other.folder, name), { recursive: true });
    await other.run("login");
  });
  afterAll(() => Promise.all([castle.remove(), remove(other, ".")]));

  stopAfterFailure();

  it("gets the new CA back after git revert, with .castle deleted too", async () => {
    await castle.run("rotate", "talos-ca", "--yes");
    const rotated = await readAuthority(castle);
    await git("commit", "-am", "Rotate");
    await git("revert", "--no-edit", "HEAD");
    await remove(castle, ".castle");
    expect(await castle.run("up")).toMatch(/was outdated.*talos-secrets/);
    await remove(castle, "state");
    await castle.run("login");
    expect(await readAuthority(castle)).toBe(rotated);
    await expectUntouched();
  });

  it("is refused on another computer before anything changes", async () => {
    const before = await readFile(join(other.folder, SECRETS), "utf8");
    const changes = ["up", `replace ${WORKER}`, "rebuild", "reset", "down", "rotate kubernetes-ca"];
    for (const line of [...changes.map((change) => `${change} --yes`), "plan", "backup", "login"]) {
      expect(await readError(other, line), `castle ${line}`).toMatchObject({
        code: "talos/secrets-outdated",
        message: expect.stringContaining("castle rotate talos-ca"),
        hint: expect.not.stringContaining("castle replace"),
      });
    }
    expect((await other.try("status")).stderr).toContain("is outdated");
    expect(await readFile(join(other.folder, SECRETS), "utf8")).toBe(before);
    await expectUntouched();
  });

  it("is also recognized by the nodes alone, and recovered from .castle alone", async () => {
    const { endpoint, token } = (await castle.lab()).descriptor.api;
    await execa(
      "curl",
      [
        "-fsk",
        "--noproxy",
        "*",
        "-XDELETE",
        "-H@-",
        new URL(`/api2/json/pools?poolid=castle-${NAME}-secrets`, endpoint).href,
      ],
      {
        input: `Authorization: PVEAPIToken=${token}`,
      },
    );
    await git("restore", SECRETS);
    await remove(castle, "state");
    const talosconfig = join(castle.home, "talosconfig");
    for (const computer of [other, castle])
      for (const line of [`replace ${WORKER} --yes`, "up", "login"])
        expect(await readError(computer, line)).toMatchObject({ code: "talos/secrets-outdated" });
    for (const line of ["talosconfig", "render"])
      expect(await readError(castle, line)).toMatchObject({
        hint: expect.stringContaining("secrets recover"),
      });
    const query = "-n 192.168.1.211 get machineconfig v1alpha1 -o jsonpath={.spec}".split(" ");
    const { stdout } = await execa(await part("talosctl"), ["--talosconfig", talosconfig, ...query]);
    await writeFileAtomic(join(other.home, "talos", `${NAME}-cp-1.yaml`), stdout);
    await other.run("secrets", "recover");
    await other.run("login");
    await castle.run("secrets", "recover");
    await castle.run("plan");
    await expectUntouched();
  });

  it("is not created by a CI job that has nowhere to keep the new CA", async () => {
    await cp(join(castle.folder, SECRETS), join(other.folder, SECRETS));
    other.env["CI"] = "true";
    for (const line of ["rotate talos-ca --yes", "rebuild --new-cluster-secrets --yes"])
      expect(await readError(other, line)).toMatchObject({ code: "secrets/not-durable" });
    await expectUntouched();
  });

  it("gets the CA of a CI job that did not push from the backup location", async () => {
    const spec = `${NODES}backup: { to: ${join(castle.folder, "nas")} }\n`;
    await Promise.all([castle.spec(spec), other.spec(spec)]);
    await castle.kubectl("create", "configmap", "canary");
    await castle.run("backup");
    await other.run("rotate", "talos-ca", "--yes");
    const rotated = await readAuthority(other);
    await remove(other, SECRETS, ".castle", "state");
    await castle.run("login");
    expect(await readAuthority(castle)).toBe(rotated);
    await expectUntouched();
  });

  it("shuts the cluster down cleanly", async () => {
    await writeFile(join(other.folder, SECRETS), (await git("show", `HEAD:${SECRETS}`)).stdout);
    expect(await other.try("stop", "--dry-run")).toMatchObject({ exitCode: 3 });
    const { stdout } = await other.try("stop", "--yes", "--deadline", "120", "-o", "json");
    expect(JSON.parse(stdout).nodes).toMatchObject([{ outcome: "shut down" }, { outcome: "shut down" }]);
  });

  it("is not what an earlier backup restores, even if all local files are lost", async () => {
    const rotated = await readAuthority(castle);
    await castle.run("down", "--yes");
    await remove(castle, SECRETS, ".castle", "state");
    await castle.spec(NODES);
    await castle.run("restore", "newest", "--from", "nas", "--yes");
    expect(await castle.kubectl("get", "configmap", "canary")).toContain("canary");
    expect(await readAuthority(castle)).toBe(rotated);
    await castle.talosctl("version");
  });
});
