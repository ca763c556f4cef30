import { mkdir, readFile, rm, writeFile } from "node:fs/promises";
import { createServer } from "node:net";
import { hostname } from "node:os";
import { join } from "node:path";
import { execa } from "execa";
import { afterAll, afterEach, beforeAll, expect, describe, test } from "vitest";
import { z } from "zod";
import { identify } from "../../src/support/process-identity.ts";
import { findLockHolder } from "../../src/support/process-lock.ts";
import { labFolders } from "../../src/lab/folders.ts";
import { findLabLeftovers } from "../../src/lab/machine/lab-leftovers.ts";
import { FaultFolder } from "../fixtures/fault-folder.ts";
import { freePort } from "../fixtures/free-ports.ts";
import { canRunLab, partsStore } from "../fixtures/parts.ts";

const LAB = "t-faults";
const SPEC = `castle: siege\nhypervisor: {lab: {name: ${LAB}}}\n`;
let here: FaultFolder;
let folder = "";
const runFailing = (args: readonly string[], env: Readonly<Record<string, string>> = {}) =>
  here.runFailing(args, { env });
beforeAll(async () => {
  here = await FaultFolder.make();
  folder = here.path;
  await writeFile(join(folder, "castle.yaml"), SPEC);
});
afterAll(() => rm(folder, { recursive: true, force: true }));

const portShape = z.object({ port: z.number() });
const descriptorShape = z.object({ api: z.object({ endpoint: z.string() }) });
const recordShape = z.object({ digest: z.string() });

async function writeSpec(name: string, text: string): Promise<string> {
  await writeFile(join(folder, name), text);
  return name;
}

function proxmox(endpoint: string): string {
  return [
    "castle: siege",
    `hypervisor: {proxmox: {endpoint: "${endpoint}", nodes: [pve1], insecure: true}}`,
    "network: {cidr: 192.168.1.0/24, gateway: 192.168.1.1, vip: 192.168.1.210}",
    "nodes: {controlPlanes: {count: 1, from: 192.168.1.211}, workers: {count: 1, from: 192.168.1.214}}",
    "",
  ].join("\n");
}

describe("before anything is created", () => {
  test("an invalid or missing spec exits with code 2", async () => {
    await writeSpec("bad.yaml", "castle: siege\nhypervisor: lab\nnodes: {controlPlanes: {count: 4}}\n");
    expect(await runFailing(["up", "-f", "bad.yaml"])).toMatchObject({ exit: 2, code: "spec/invalid" });
    expect(await runFailing(["up", "-f", "none.yaml"])).toMatchObject({
      exit: 2,
      code: "spec/not-found",
      message: expect.stringContaining("none.yaml"),
      hint: expect.stringContaining("castle init"),
    });
  });

  test("a missing token and an unreachable Proxmox API are reported", async () => {
    const file = await writeSpec("silent.yaml", proxmox(`https://127.0.0.1:${await freePort()}`));
    expect(await runFailing(["up", "-f", file], { PROXMOX_VE_API_TOKEN: "" })).toMatchObject({
      exit: 2,
      code: "infra/token-missing",
      hint: expect.stringContaining("export PROXMOX_VE_API_TOKEN"),
    });
    expect(await runFailing(["up", "-f", file], { PROXMOX_VE_API_TOKEN: "a@pam!b=c" })).toMatchObject({
      exit: 4,
      code: "infra/endpoint-unreachable",
      message: expect.stringContaining("https://127.0.0.1:"),
    });
  });

  test("status and kubeconfig fail for a cluster that does not exist, and down succeeds", async () => {
    expect(await runFailing(["status"])).toMatchObject({ code: "lifecycle/not-raised", hint: "castle up" });
    expect(await runFailing(["kubeconfig"])).toMatchObject({
      code: "lifecycle/not-raised",
      hint: expect.stringMatching(/^castle up .*castle secrets recover$/),
    });
    expect(await runFailing(["down", "--yes"])).toMatchObject({ exit: 0, code: "" });
  });

  test("secrets of another identity, damaged secrets and a lost identity are reported", async () => {
    const secrets = join(folder, "siege.secrets.age");
    const identity = join(folder, "config", "castle", "identity");
    await writeFile(secrets, "-----BEGIN AGE ENCRYPTED FILE-----\nAAAA\n");
    expect(await runFailing(["kubeconfig"])).toMatchObject({
      exit: 1,
      code: "secrets/identity",
      message: expect.stringContaining(identity),
    });
    await mkdir(join(folder, "config", "castle"), { recursive: true });
    await writeFile(identity, "not an identity\n");
    expect(await runFailing(["kubeconfig"])).toMatchObject({ exit: 1, code: "secrets/identity" });
    const mistyped = "AGE-SECRET-KEY-1NOTANIDENTITY";
    await writeFile(identity, `${mistyped}\n`);
    for (const env of [{}, { CASTLE_AGE_IDENTITY: mistyped }]) {
      expect(await runFailing(["kubeconfig"], env)).toMatchObject({
        exit: 1,
        code: "secrets/identity",
        message: expect.not.stringContaining(mistyped),
        hint: expect.stringContaining("CASTLE_AGE_IDENTITY"),
      });
    }
    await rm(identity);
    expect(await runFailing(["kubeconfig"], { CASTLE_AGE_IDENTITY: "/nonexistent" })).toMatchObject({
      exit: 1,
      code: "secrets/identity",
      message: expect.stringContaining("CASTLE_AGE_IDENTITY is neither"),
    });
    await rm(secrets);
  });
});

const folders = () => labFolders(join(folder, "labs"), LAB);
const labUp = () => runFailing(["lab", "up", LAB]);
const daemon = async () => (await findLockHolder(folders().daemonLock))?.process.pid ?? 0;

async function killDaemon(): Promise<number> {
  const pid = await daemon();
  // 0 would be the group of this very process.
  if (pid === 0) throw new Error(`lab ${LAB} has no daemon to kill`);
  process.kill(pid, "SIGKILL");
  return pid;
}

describe.skipIf(!canRunLab)("a lab", () => {
  afterEach(async () => {
    await runFailing(["lab", "down", LAB, "--yes"]);
    const left = await findLabLeftovers({ lab: LAB, states: folders().states });
    if (left.length > 0) throw new Error(`left behind: ${JSON.stringify(left)}`);
  });

  test("can be started by two commands at once", async () => {
    expect((await Promise.all([labUp(), labUp()])).map(({ exit }) => exit)).toEqual([0, 0]);
  });

  test("keeps its daemon for the next command if its start is interrupted", async () => {
    const first = here.start("lab", "up", LAB);
    await expect.poll(daemon, { timeout: 20_000 }).toBeGreaterThan(0);
    const started = await daemon();
    first.kill("SIGINT");
    expect((await first).exitCode).toBe(130);
    expect(await labUp()).toMatchObject({ exit: 0 });
    expect(await daemon()).toBe(started);
  });

  test("recovers after its daemon is killed or its descriptor is damaged", async () => {
    expect(await labUp()).toMatchObject({ exit: 0 });
    const killed = await killDaemon();
    expect(await labUp()).toMatchObject({ exit: 0 });
    expect(await daemon()).not.toBe(killed);
    await writeFile(folders().descriptor, "{");
    expect(await labUp()).toMatchObject({ exit: 0 });
    expect(JSON.parse(await readFile(folders().descriptor, "utf8"))).toMatchObject({ name: LAB });
  });

  test("reports a damaged state file, damaged settings, and a port that is in use", async () => {
    expect(await labUp()).toMatchObject({ exit: 0 });
    await killDaemon();
    const record = join(folders().state, "hypervisor.json");
    const settings = await readFile(folders().settings, "utf8");
    await writeFile(record, "{");
    expect(await labUp()).toMatchObject({
      exit: 1,
      code: "hypervisor/state-damaged",
      message: expect.stringContaining(record),
      hint: expect.stringContaining("castle lab down"),
    });
    await rm(record);
    const { port } = portShape.parse(JSON.parse(settings));
    const rival = createServer().listen(port, "127.0.0.1");
    expect(await labUp()).toMatchObject({
      exit: 1,
      code: "hypervisor/port-taken",
      message: expect.stringContaining(String(port)),
    });
    await new Promise((resolve) => rival.close(resolve));
    await writeFile(folders().settings, "{");
    expect(await labUp()).toMatchObject({
      exit: 1,
      code: "lab/settings-broken",
      hint: expect.stringContaining(`castle lab down ${LAB}`),
    });
  });

  test("is neither joined nor deleted if its state is in another folder", async () => {
    await labUp();
    const states = join(folder, "labs");
    const elsewhere = { CASTLE_LABS: join(folder, "labs-elsewhere") };
    const refusal = {
      exit: 2,
      code: "lab/elsewhere",
      message: expect.stringContaining(states),
      hint: expect.stringContaining(`CASTLE_LABS=${states} castle lab down ${LAB}`),
    };
    expect(await runFailing(["lab", "up", LAB], elsewhere)).toMatchObject(refusal);
    expect(await runFailing(["lab", "down", LAB, "--yes"], elsewhere)).toMatchObject(refusal);
    expect(await runFailing(["upgrade", "--dry-run"], elsewhere)).toMatchObject({
      code: "lab/not-running",
      hint: expect.stringContaining(`CASTLE_LABS=${states}`),
    });
    expect(await runFailing(["lab", "status", LAB])).toMatchObject({ exit: 0 });
  });

  test("refuses a cluster with another network, a concurrent command, and a wrong token", async () => {
    await labUp();
    const other = await writeSpec(
      "other.yaml",
      `${SPEC}network: {cidr: 10.9.0.0/24, gateway: 10.9.0.1, vip: 10.9.0.210}\nnodes: {controlPlanes: {count: 3, from: 10.9.0.211}, workers: {count: 1, from: 10.9.0.214}}\n`,
    );
    expect(await runFailing(["up", "-f", other])).toMatchObject({ exit: 2, code: "lab/other-network" });
    const lock = join(folder, ".castle", "siege", "lock");
    const holder = { process: await identify(process.pid), host: hostname(), work: "up", mark: "m" };
    await writeFile(lock, JSON.stringify(holder));
    expect(await runFailing(["up"])).toMatchObject({
      exit: 1,
      code: "lifecycle/locked",
      message: expect.stringContaining(`process ${process.pid}`),
    });
    await rm(lock);
    const { api } = descriptorShape.parse(JSON.parse(await readFile(folders().descriptor, "utf8")));
    const file = await writeSpec("wrong.yaml", proxmox(api.endpoint));
    const wrong = "root@pam!castle=00000000-0000-0000-0000-000000000000";
    expect(await runFailing(["up", "-f", file], { PROXMOX_VE_API_TOKEN: wrong })).toMatchObject({
      exit: 1,
      code: "infra/token-rejected",
      message: expect.not.stringContaining("00000000-0000"),
    });
  });

  test("does not start if a part has the wrong hash, and names the part", async () => {
    const parts = join(folder, "parts");
    const digest = await linkedStore(parts, "runc");
    const program = join(parts, "objects", digest, "runc");
    await rm(program);
    await writeFile(program, "not runc", { mode: 0o755 });
    expect(await runFailing(["lab", "up", LAB], { CASTLE_PARTS: parts })).toMatchObject({
      exit: 1,
      code: "parts/wrong-hash",
      message: expect.stringContaining("runc"),
      hint: expect.stringContaining("castle parts"),
    });
    expect(await daemon()).toBe(0);
  });
});

/** Links the user's parts into another store, so that single files of it can be exchanged. @returns the part's digest */
async function linkedStore(parts: string, name: string): Promise<string> {
  await execa("cp", ["-al", partsStore.objects.root, parts]);
  // A build of parts that runs at the moment uses this folder.
  await rm(join(parts, "lock"), { force: true });
  const key = await partsStore.key(name);
  const record = await readFile(join(parts, "recipes", `${key}.json`), "utf8");
  return recordShape.parse(JSON.parse(record)).digest;
}
