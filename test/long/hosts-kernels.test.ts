import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { openParts } from "../../src/cluster/tools/parts.ts";
import { run } from "../../src/support/run.ts";
import { type Guest, startGuest } from "../fixtures/guest/guest.ts";
import { installCastle } from "../fixtures/guest/install-castle.ts";
import { canRunLab } from "../fixtures/parts.ts";
import { ROOT } from "../suite.ts";

const TIMEOUT_MS = 7_200_000;
const executable = join(ROOT, "bin/castle.js");
/** What a lab gets before Linux 6.15. */
const VERSIONS = { talos: "v1.13.9", kubernetes: "v1.36.8" };
const LAB = "castle: guest\nhypervisor: lab\nnodes: { controlPlanes: { count: 1 }, workers: { count: 0 } }\n";
const PATCHED_LAB = `${LAB}talos: { patches: [{ machine: { sysctls: { vm.swappiness: "10" } } }] }\n`;
const pinTalos = (version: string) => `${LAB}talos: { version: ${version} }\n`;

async function buildParts(): Promise<void> {
  const cwd = await mkdtemp(join(tmpdir(), "castle-kernels-"));
  try {
    await writeFile(join(cwd, "castle.yaml"), pinTalos(VERSIONS.talos));
    const options = { cwd, env: { CASTLE_PARTS_SOURCE: "build" }, timeout: TIMEOUT_MS };
    await run(process.execPath, [executable, "parts", "build", "--install-tools"], options);
  } finally {
    await rm(cwd, { recursive: true });
  }
}

async function startHost(suite: string): Promise<Guest> {
  await buildParts();
  return startGuest(suite, async (root) => {
    await installCastle(root, openParts({ env: process.env, executable }, VERSIONS));
    await writeFile(join(root, "root/castle.yaml"), PATCHED_LAB);
    await writeFile(join(root, "root/pinned.yaml"), pinTalos("v1.14.1"));
  });
}

describe.skipIf(!canRunLab)("a lab on the kernel of Debian 13", { timeout: TIMEOUT_MS }, () => {
  let guest: Guest;
  let original: readonly string[];
  const castle = (command: string) =>
    guest.run(`CASTLE_PARTS_SOURCE=build CASTLE_LAB_UPSTREAMS='*=deny' castle ${command}`);

  /** PATH:VALUE of every writable file in /proc/sys. ns_last_pid is a counter. */
  async function readSettings(): Promise<readonly string[]> {
    const script = "cd /proc/sys; find * -type f -perm -600 ! -name ns_last_pid | xargs grep -sH '' | sort";
    return (await guest.run(script)).split("\n");
  }

  async function listChangedSettings(): Promise<readonly (string | undefined)[]> {
    const current = new Set(await readSettings());
    return original.filter((line) => !current.has(line)).map((line) => line.split(":")[0]);
  }

  beforeAll(async () => {
    guest = await startHost("trixie");
    original = await readSettings();
  }, TIMEOUT_MS);
  afterAll(() => guest?.close());

  test("refuses a pinned Talos that cannot boot, and names one that can", async () => {
    const refused = castle("up -f pinned.yaml");
    await expect(refused).rejects.toThrow("needs Linux 6.15 or newer in a lab, but this host runs 6.12.");
    await expect(refused).rejects.toThrow(`talos: {version: ${VERSIONS.talos}}`);
  });

  test("becomes healthy with the newest Talos that boots", async () => {
    const output = await castle("up || { castle lab logs guest-cp-1 | tail -n 100; exit 1; }");
    expect(output).toContain(`This lab uses Talos ${VERSIONS.talos} and Kubernetes ${VERSIONS.kubernetes}`);
    expect(output).toContain("Health checks pass");
  });

  test("changes only the inotify limit and what its patch asks for", async () => {
    expect(original).toContain("kernel/panic_on_oops:0");
    // The first two are names of the same setting.
    expect(await listChangedSettings()).toEqual([
      "fs/inotify/max_user_instances",
      "user/max_inotify_instances",
      "vm/swappiness",
    ]);
  });

  test("runs a command outside of the node's top cgroup, with the node's own settings", async () => {
    const files = "/proc/self/cgroup /proc/sys/kernel/panic_on_oops";
    expect(await castle(`lab exec guest-cp-1 -- cat ${files}`)).toBe("0::/init\n1");
  });

  test("goes down with the host's settings unchanged", async () => {
    await castle("down --yes");
    expect(await listChangedSettings()).toEqual([]);
    expect(await guest.run("ip netns list; find /sys/fs/cgroup -name castle")).toBe("");
  });
});

test.skipIf(!canRunLab)("etcd starts on the kernel of Debian 12", { timeout: TIMEOUT_MS }, async () => {
  const guest = await startHost("bookworm");
  onTestFinished(() => guest.close());
  expect(await guest.run("uname -r")).toMatch(/^6\.1\./);
  const healthy = "service[etcd](Running): Health check successful";
  const consoles = ".local/state/castle/labs/*/machines/*/console.log";
  const output = await guest.run(`
    CASTLE_PARTS_SOURCE=build CASTLE_LAB_UPSTREAMS='*=deny' castle up &
    while kill -0 $! && ! grep -qsF '${healthy}' ${consoles}; do sleep 1; done
    cat ${consoles}`);
  expect(output).toContain(healthy);
});
