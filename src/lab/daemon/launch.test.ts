import { once } from "node:events";
import { mkdir, mkdtemp, readFile, rm } from "node:fs/promises";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { setTimeout as delay } from "node:timers/promises";
import { afterEach, beforeEach, expect, it } from "vitest";
import { endProcess } from "../../support/process-identity.ts";
import { findLockHolder } from "../../support/process-lock.ts";
import { type LabFolders, labFolders } from "../folders.ts";
import { writeDescriptor } from "./descriptor-file.ts";
import { ensureLab, findLab } from "./launch.ts";
import type { LabSettings } from "../../formats/lab-settings.ts";
import { readSettings, writeSettings } from "./settings.ts";

const NAME = "t-late";
const PID = 4711;
let folder: string;
let folders: LabFolders;

beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), "castle-launch-"));
  folders = {
    ...labFolders(folder, NAME),
    control: join(folder, "control.sock"),
    daemonLock: join(folder, "daemon.lock"),
    owner: join(folder, "owner"),
    failure: join(folder, "failure.json"),
  };
  await mkdir(folders.state);
  await writeDescriptor(folders, {
    name: NAME,
    pid: PID,
    api: { endpoint: "", token: "", certificate: "" },
    hosts: [],
    network: { cidr: "", gateway: "" },
    lan: { namespace: "", registry: "", discovery: "", dns: "", socket: "" },
  });
});
afterEach(async () => {
  const daemon = await findLockHolder(folders.daemonLock);
  if (daemon !== undefined) await endProcess(daemon.process);
  await rm(folder, { recursive: true });
});

it("a daemon that responds slowly is still found", async () => {
  const status = { name: NAME, pid: PID, machines: [], memory: 0, forwards: [] };
  const daemon = createServer((_, response) => {
    void delay(3_500).then(() => response.end(JSON.stringify(status)));
  }).listen(folders.control);
  await once(daemon, "listening");
  expect(await findLab(folders)).toMatchObject({ descriptor: { pid: PID } });
  daemon.close();
});

it("a daemon that has exited is reported as absent immediately", async () => {
  // The timeout is longer than the test's own, so the result cannot come from it.
  expect(await findLab(folders, 3_600_000)).toBeUndefined();
});

function settingsFor(version: string): LabSettings {
  return {
    name: NAME,
    network: { cidr: "192.168.1.0/24", gateway: "192.168.1.1" },
    hosts: ["pve1"],
    bridge: "vmbr0",
    datastore: "local-lvm",
    imageDatastore: "local",
    token: { id: "root@pam!castle", secret: "secret" },
    port: 8006,
    parts: {
      rootfs: { version, path: `/parts/${version}` },
      runc: "",
      registry: "",
      coredns: "",
      images: [],
    },
    agent: ["castle"],
  };
}

/** @param operations what its daemon knows */
async function ensure(version: string, program: string, ...operations: readonly string[]): Promise<number> {
  const daemon = fileURLToPath(new URL("../../../test/fixtures/lab-daemon.ts", import.meta.url));
  const tsx = fileURLToPath(import.meta.resolve("tsx"));
  const command = [
    process.execPath,
    "--import",
    tsx,
    daemon,
    JSON.stringify(folders),
    program,
    ...operations,
  ] as const;
  const { descriptor } = await ensureLab({ folders, settings: settingsFor(version), command, program });
  return descriptor.pid;
}

it("a running lab accepts a new Talos version without a restart", async () => {
  await writeSettings(folders, settingsFor("v1.11.5"));
  const pid = await ensure("v1.11.5", "this", "system");
  expect(await ensure("v1.11.5", "this")).toBe(pid);
  expect(await ensure("v1.12.6", "this")).toBe(pid);
  expect((await readFile(folders.log, "utf8")).split("\n").slice(0, -1)).toEqual([
    "up",
    '/system {"system":{"version":"v1.12.6","path":"/parts/v1.12.6"},"images":[]}',
  ]);
});

it("a daemon from another build of castle is replaced by one that has both Talos versions", async () => {
  await writeSettings(folders, settingsFor("v1.11.5"));
  const pid = await ensure("v1.11.5", "older");
  expect(await ensure("v1.12.6", "this")).not.toBe(pid);
  const { parts } = (await readSettings(folders)) ?? {};
  expect(parts).toMatchObject({ rootfs: { version: "v1.12.6" }, systems: [{ version: "v1.11.5" }] });
});

it("a daemon is replaced when the internet settings change", async () => {
  const pid = await ensure("v1.11.5", "this");
  const uplink = { internet: true, upstreams: "*=deny", cache: "", loaded: "", environment: "" };
  await writeSettings(folders, { ...settingsFor("v1.11.5"), uplink });
  expect(await ensure("v1.11.5", "this")).not.toBe(pid);
});
