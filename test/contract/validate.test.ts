import { mkdir, mkdtemp, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import { loadCastle } from "../../src/cluster/config/spec-file.ts";
import { assertConfigsValid } from "../../src/cluster/config/validate-configs.ts";
import { changeCastle } from "../../src/cluster/change/change-castle.ts";
import { castle, fakeTerminal } from "../fixtures/cli-context.ts";
import { partOrSkip, proxmoxPartsStore } from "../fixtures/parts.ts";
import { execa } from "execa";

const talosctl = await partOrSkip("talosctl", proxmoxPartsStore);
const labTalosctl = await partOrSkip("talosctl");
const PASSWORD = "hunter2-Zq8";
const PROXMOX = `castle: home
hypervisor: { proxmox: { endpoint: "https://127.0.0.1:1", node: pve, datastore: d, imageDatastore: i, bridge: vmbr0 } }
network: { cidr: 192.168.1.0/24, gateway: 192.168.1.1, vip: 192.168.1.10 }
nodes:
  controlPlanes: { count: 3, from: 192.168.1.11 }
  workers: { count: 47, from: 192.168.1.20 }
`;
const LAB = "castle: home\nhypervisor: { lab: { name: t-validate } }\n";
const UNKNOWN_KEY = `
- machine:
    sysctls: { a: "1" }
    kubespan: # here
      enabled: true
    nodeLabels: { a: b }`;

const withPatches = (patches: string, spec = PROXMOX) =>
  `${spec}talos:\n  patches:${patches.replaceAll("\n", "\n    ")}\n`;

describe.skipIf(talosctl === undefined)("Talos' validator", () => {
  let cwd: string;
  beforeEach(async () => {
    cwd = await mkdtemp(join(tmpdir(), "castle-validator-"));
    await Promise.all(["bin", "tmp"].map((name) => mkdir(join(cwd, name))));
    await installRecorder(talosctl);
    vi.stubEnv("PATH", `${cwd}/bin:${process.env["PATH"]}`);
    vi.stubEnv("TMPDIR", join(cwd, "tmp"));
  });
  afterEach(async () => {
    vi.unstubAllEnvs();
    await rm(cwd, { recursive: true });
  });

  async function installRecorder(program: string | undefined) {
    const recorder = `#!/bin/sh\necho "$*" >> "${cwd}/bin/calls"\nexec "${program}" "$@"\n`;
    await writeFile(join(cwd, "bin", "talosctl"), recorder, { mode: 0o700 });
  }
  async function writeSpec(spec: string) {
    // A lab defaults to the newest Talos that this host's kernel can run.
    if (spec.startsWith(LAB)) await installRecorder(labTalosctl);
    await writeFile(join(cwd, "castle.yaml"), spec);
  }
  const readCalls = () => readFile(join(cwd, "bin", "calls"), "utf8");
  async function run(spec: string, ...words: readonly string[]) {
    await writeSpec(spec);
    return castle({ cwd }, ...words);
  }
  async function load(spec: string) {
    await writeSpec(spec);
    return loadCastle(fakeTerminal({ cwd }).context, "castle.yaml");
  }

  it.each([
    ["talos.patches[0].machine.kubespan", withPatches(UNKNOWN_KEY)],
    [
      "auth.pasword",
      withPatches(
        `\n- machine: { registries: { config: { r.lan: { auth: { pasword: ${PASSWORD} } } } } } # here`,
      ),
    ],
    [
      "RegistryAuthConfig",
      withPatches(`\n- machine:\n    registries: { config: { r.lan: { auth: ${PASSWORD} } } } # here`),
    ],
    [
      "failed to parse IP address",
      withPatches(`
- machine:
    network:
      interfaces:
        - interface: eth1
          addresses:
            - 10.0.0.1/24
            - ${PASSWORD} # here`),
    ],
    [
      "nodes.controlPlanes.patches",
      withPatches(
        '\n- machine: { sysctls: { a: "1" } }\n- cluster:\n    etcd: # here\n      extraArgs: { log-level: warn }',
      ),
    ],
    [
      "nodes.workers.names",
      withPatches("\n- { apiVersion: v1alpha1, kind: HostnameConfig, hostname: x } # here"),
    ],
    ['"Nope"', withPatches("\n- apiVersion: v1alpha1 # here\n  kind: Nope\n  name: x")],
    [
      "talosctl crashes",
      withPatches(
        "\n- apiVersion: v1alpha1\n  kind: KubeAdmissionControlConfig\n  name: PodSecurity\n  configuration:\n    exemptions: # here",
      ),
    ],
    ["nonexistent", withPatches("\n- [{ op: remove, path: /machine/kubelet/command }] # here")],
    ["interfaces[0]", withPatches("\n- machine:\n    network: { interfaces: [null] } # here")],
    [
      "nodes.patches.home-worker-30[0].machine.netwrok for home-worker-30",
      withPatches(
        '\n- machine: { sysctls: { a: "1" } }',
        `${PROXMOX}  patches:\n    home-worker-30:\n      - machine: { netwrok: {} } # here\n`,
      ),
    ],
  ])("points at the line, says %s, and shows no value", async (words, spec) => {
    const { exit, stdout, stderr } = await run(spec, "validate");
    const line = spec.split("\n").findIndex((text) => text.endsWith("# here")) + 1;
    expect(stderr).toContain(words);
    expect(stderr.match(/castle\.yaml:\d+/g)).toEqual([`castle.yaml:${line}`]);
    expect(exit).toBe(2);
    expect(stderr).not.toMatch(/Usage|--help|panic|nil pointer/);
    expect(stdout + stderr + (await readCalls())).not.toContain(PASSWORD.slice(0, 6));
    expect(await readdir(join(cwd, "tmp"))).toEqual([]);
  });

  it("points at the line in a patch file, and at the node that a shared host name does not fit", async () => {
    await writeFile(
      join(cwd, "p.yaml"),
      "debug: true\n---\napiVersion: v1alpha1\nkind: HostnameConfig\nhostname: home-worker-1\n",
    );
    const { stderr } = await run(PROXMOX.replace("count: 47", 'count: 2, patches: ["@p.yaml"]'), "validate");
    expect(stderr).toMatch(/p\.yaml:5:\d+: castle rejects .* for home-worker-2: the host name/);
  });

  it("render overwrites no file of the user's, and Git stages no key", async () => {
    const spec = PROXMOX.replace("count: 47", "count: 1");
    await writeFile(join(cwd, "README.md"), "mine");
    expect((await run(spec, "render", "--to", ".")).stderr).toContain("would overwrite README.md");
    expect(await readFile(join(cwd, "README.md"), "utf8")).toBe("mine");
    for (const time of ["first", "again"])
      expect({ time, ...(await run(spec, "render")) }).toMatchObject({ exit: 0 });
    await execa("git", ["init", "--quiet"], { cwd });
    const { stdout } = await execa("git", ["add", "--dry-run", "rendered", "-A", "."], { cwd });
    expect(stdout).toContain("home.secrets.age");
    expect(stdout).not.toMatch(/\.castle\/|talosconfig|home-cp-1/);
  });

  it.each([
    ["larger than 1 MiB", `${PROXMOX}${"#".repeat(1024 ** 2)}`],
    ["too many aliases", `${PROXMOX}a: &a [1]\nb: [${"*a, ".repeat(5000)}]\n`],
    ["https://HOST:8006", PROXMOX.replace("127.0.0.1", () => "${x}")],
  ])("refuses a castle.yaml: %s", async (reason, spec) => {
    expect(await run(spec, "validate")).toMatchObject({ exit: 2, stderr: expect.stringContaining(reason) });
  });

  it("accepts deprecated keys, new documents, and a fault that a later patch corrects", async () => {
    const spec = withPatches(`
- cluster: { network: { dnsDomain: "not a name" } }
- cluster: { network: { dnsDomain: cluster.local } }
- machine: { install: { disk: { $patch: delete } }, baseRuntimeSpecOverrides: { hostname: x } }
- { apiVersion: v1alpha1, kind: RegistryAuthConfig, name: r.lan, username: me, password: ${PASSWORD} }`);
    expect(await run(`${spec}disks: { encryption: { key: static } }\n`, "validate")).toMatchObject({
      exit: 0,
      stderr: "",
    });
    expect(await readdir(cwd)).not.toContain(".castle");
  });

  it("applies the rules for containers only in a lab", async () => {
    const patch = "\n- machine: { features: { hostDNS: { enabled: false, forwardKubeDNSToHost: false } } }";
    expect((await run(withPatches(patch), "validate")).exit).toBe(0);
    expect((await run(withPatches(patch, LAB), "validate")).stderr).toContain("container mode");
  });

  it("is replaced by a check of keys and types, with a warning, if talosctl is missing", async () => {
    vi.stubEnv("PATH", join(cwd, "tmp"));
    expect(await run(withPatches(UNKNOWN_KEY), "validate")).toMatchObject({
      exit: 2,
      stderr: expect.stringMatching(/castle\.yaml:11:\d+: .*unknown key kubespan/),
    });
    expect(await run(withPatches("\n- debug: true"), "validate")).toMatchObject({
      exit: 0,
      stdout: expect.stringContaining("checked only for unknown keys and wrong types"),
    });
  });

  it.each([
    ["render --to out", PROXMOX],
    ["plan", PROXMOX],
    ["plan", LAB],
  ])("stops %s before it creates secrets or files", async (command, spec) => {
    const { stderr } = await run(withPatches(UNKNOWN_KEY, spec), ...command.split(" "));
    expect(stderr).toContain("machine.kubespan");
    expect(await readdir(cwd)).toEqual(["bin", "castle.yaml", "tmp"]);
  });

  it("stops an operation that creates a cluster before its lab starts", async () => {
    const context = await load(withPatches(UNKNOWN_KEY, LAB));
    await expect(
      changeCastle(context, { verb: "rebuild", overwrite: false }, async () => {}),
    ).rejects.toMatchObject({ code: "spec/invalid" });
    expect(await readdir(cwd)).toEqual(["bin", "castle.yaml", "tmp"]);
  });

  it("runs twice for 50 nodes, and not again until a configuration changes", async () => {
    await assertConfigsValid(await load(PROXMOX));
    const calls = await readCalls();
    expect(calls.match(/^validate/gm)).toHaveLength(2);
    await assertConfigsValid(await load(`${PROXMOX}# a comment\n`));
    expect(await readCalls()).toBe(calls);
    await expect(assertConfigsValid(await load(withPatches("\n- machine: { netwrok: {} }")))).rejects.toThrow(
      "Talos rejects",
    );
  });
});
