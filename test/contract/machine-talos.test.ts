import { existsSync } from "node:fs";
import { mkdtemp, rm, stat, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from "vitest";
import { assertConfinedMachines } from "../../src/cluster/hypervisor/lab.ts";
import { labFolders } from "../../src/lab/folders.ts";
import { cgroupFolders, prepareExecCgroup } from "../../src/lab/machine/cgroup.ts";
import { machineNames, runcRoot } from "../../src/lab/machine/names.ts";
import { bind } from "../../src/lab/machine/oci-spec.ts";
import { findLabLeftovers } from "../../src/lab/machine/lab-leftovers.ts";
import { renderBaseRuntimeSpec } from "../../src/parts/base-runtime-spec.ts";
import type { ContainerMachines } from "../../src/lab/machine/container-machines.ts";
import type { Exit } from "../../src/lab/machine/machine.ts";
import { lanNamespace } from "../../src/lab/namespaces.ts";
import { poll } from "../../src/support/poll.ts";
import { run } from "../../src/support/run.ts";
import { configContract } from "../../src/clients/talos/config.ts";
import { versions } from "../../src/support/versions.ts";
import { canRunLab, part } from "../fixtures/parts.ts";
import { machineConfig, type MachineLab, openMachineLab } from "./machine/lab.ts";

const NAME = "t-machine-talos";
const rootfs = await part("node-rootfs");
const talosctl = await part("talosctl");

function wait<T>(look: () => Promise<T | undefined>, failure: string): Promise<T> {
  return poll(look, { interval: 100, timeout: 60_000, onTimeout: () => new Error(failure) });
}

// What the driver believes of Talos, on a real node: how it boots, keeps its disks and ends.
describe.skipIf(!canRunLab)("a Talos node in a container", () => {
  let lab: MachineLab;
  let machines: ContainerMachines;
  let folder: string;
  let exits: Exit[];

  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), "castle-talos-"));
    lab = await openMachineLab(NAME, rootfs);
    const patch = JSON.stringify({
      machine: { time: { disabled: true } },
      cluster: { discovery: { enabled: false } },
    });
    await run(talosctl, [
      "gen",
      "config",
      "t",
      "https://192.168.1.210:6443",
      `--talos-version=${configContract(versions.talos)}`,
      "-o",
      folder,
      "--config-patch",
      patch,
    ]);
  });
  afterAll(async () => {
    await lab.close();
    await rm(folder, { recursive: true });
    const left = await findLabLeftovers({ lab: NAME, states: lab.states });
    if (left.length > 0) throw new Error(`left behind: ${JSON.stringify(left)}`);
  });
  beforeEach(async () => {
    exits = [];
    machines = await lab.open();
    machines.onExit((_, exit) => exits.push(exit));
    await machines.start(machineConfig(211, 2048));
  });
  afterEach(async () => {
    await machines.destroy(211);
    machines.close();
  });

  /** @returns undefined while the node does not answer, or refuses */
  async function ask(...args: readonly string[]): Promise<string | undefined> {
    const inLan = [
      "netns",
      "exec",
      lanNamespace(NAME),
      talosctl,
      "-n",
      "192.168.1.211",
      "-e",
      "192.168.1.211",
    ];
    const { exitCode, stdout } = await run("ip", [...inLan, ...args], {
      accept: [1],
      env: { TALOSCONFIG: join(folder, "talosconfig") },
    });
    return exitCode === 0 ? stdout : undefined;
  }

  function readResponse(...args: readonly string[]): Promise<string> {
    return wait(() => ask(...args), `no answer to ${args.join(" ")}`);
  }

  async function configure(): Promise<void> {
    await readResponse("apply-config", "--insecure", "-f", join(folder, "controlplane.yaml"));
    await readResponse("version");
  }

  test("boots into maintenance mode with the network card of the Proxmox configuration", async () => {
    expect(await readResponse("get", "links", "--insecure")).toContain("bc:24:11:00:00:11");
    expect(await readResponse("get", "hostname", "--insecure")).toContain("node211");
  });

  test("starts with Talos' runtime spec in place, so containerd never reads a partial one", async () => {
    await configure();
    expect(await readResponse("read", "/etc/cri/conf.d/base-spec.json")).toBe(
      renderBaseRuntimeSpec(versions.talos),
    );
  });

  // Only reads: a write to the host's kernel.unprivileged_bpf_disabled could not be undone.
  test("isolates a privileged Cilium pod from the host's settings and sockets", async () => {
    await readResponse("get", "links", "--insecure");
    const pod = {
      ociVersion: "1.0.2",
      root: { path: "root" },
      process: {
        cwd: "/",
        capabilities: {
          bounding: ["CAP_SYS_RESOURCE", "CAP_KILL"],
          permitted: ["CAP_KILL", "CAP_SYS_RESOURCE"],
        },
        env: ["PATH=/usr/bin"],
        args: ["sh", "-c", "cat /proc/mounts; ls /proc/sys/net/core; stat -c 'cgroup %i' /sys/fs/cgroup"],
      },
      mounts: [
        { destination: "/proc", type: "proc", source: "proc" },
        ...["/usr", "/lib", "/lib64"].map((path) => bind(path, path, "ro")),
        bind("/proc/sys/kernel", "/host/proc/sys/kernel"),
        bind("/sys/fs/cgroup", "/sys/fs/cgroup"),
      ],
      annotations: {
        "io.kubernetes.cri.sandbox-namespace": "kube-system",
        "io.kubernetes.cri.sandbox-name": "cilium-x",
      },
      linux: { cgroupsPath: "/pod", namespaces: [{ type: "pid" }, { type: "mount" }] },
    };
    const names = machineNames({ lab: NAME, state: lab.state }, 211);
    const script = "mkdir -p /var/pod/root; cat >/var/pod/config.json; runc run --bundle /var/pod pod";
    const exec = [
      "--root",
      runcRoot(NAME),
      "exec",
      ...(await prepareExecCgroup(names.cgroup)),
      names.container,
    ];
    const { stdout } = await run(await part("runc"), [...exec, "sh", "-ec", script], {
      input: JSON.stringify(pod),
    });
    for (const name of ["timer_migration", "unprivileged_bpf_disabled"]) {
      expect(stdout).toContain(` /host/proc/sys/kernel/${name} tmpfs `);
      expect(stdout).toContain(` /proc/sys/kernel/${name} proc ro`);
    }
    expect(stdout).not.toMatch(/bpf_jit_enable|default_qdisc|fb_tunnels|netdev_max_backlog/);
    const own = (await cgroupFolders(names.cgroup)).find((path) => existsSync(join(path, "cgroup.type")));
    expect(stdout).toContain(" /sys/fs/cgroup cgroup2 ");
    expect(stdout.split("\n")).toContain(`cgroup ${(await stat(own ?? "")).ino}`);
  });

  test("is refused for Cilium while it runs as an earlier castle version started it", async () => {
    const folders = labFolders(lab.states, NAME);
    await assertConfinedMachines(folders);
    await writeFile(join(machineNames(folders, 211).boot, "config.json"), "{}");
    await expect(assertConfinedMachines(folders)).rejects.toMatchObject({ code: "lab/restart-needed" });
    await machines.powerOff(211);
    await assertConfinedMachines(folders);
  });

  test("keeps its config over a power-off", async () => {
    await configure();
    await machines.powerOff(211);
    await machines.start(machineConfig(211, 2048));
    expect(await readResponse("version")).toContain("Server:");
    expect(exits).toEqual([]);
  });

  test("shuts down when asked", async () => {
    await readResponse("get", "links", "--insecure");
    await machines.shutdown(211, 30_000, false);
    expect([await machines.state(211), exits]).toEqual(["stopped", []]);
  });

  test("comes back from a Reset with empty disks", async () => {
    await configure();
    await readResponse("reset", "--graceful=false", "--reboot", "--wait=false");
    expect(await wait(async () => exits[0], "no exit")).toEqual({ kind: "reset", reboot: false });
    await machines.start(machineConfig(211, 2048));
    expect(await readResponse("get", "links", "--insecure")).toContain("eth0");
  });

  test("applies another configuration without a restart, the only mode in Talos 1.14", async () => {
    await configure();
    await readResponse("apply-config", "--mode=auto", "-f", join(folder, "controlplane.yaml"));
    expect(await readResponse("version")).toContain("Server:");
    expect(exits).toEqual([]);
  });
});
