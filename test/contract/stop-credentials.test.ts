import { mkdir, writeFile } from "node:fs/promises";
import { createServer } from "node:http";
import { join } from "node:path";
import { generateIdentity } from "age-encryption";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { z } from "zod";
import { CLIENT_ID, CLIENT_SECRET, openSecretStore } from "../../src/context/secret-store.ts";
import { loadCastle } from "../../src/context/spec-file.ts";
import { castleHome } from "../../src/lifecycle/home.ts";
import type * as Rack from "../../src/lifecycle/infrastructure/rack.ts";
import { ROLE_PRIVILEGES } from "../../src/machines/proxmox/privileges.ts";
import { API_PORT } from "../../src/spec/control-planes.ts";
import { known } from "../../src/spec/known.ts";
import { castle as runCastle, fakeTerminal } from "../fixtures/cli-context.ts";
import { kubeconfigFor, refusal, StubApi } from "../fixtures/stub-api.ts";
import { respondWith } from "../fixtures/talos/fake-castle.ts";
import { HealthyNodes } from "../fixtures/talos/healthy-nodes.ts";
import { credentials, fakeNode, talosconfig } from "../fixtures/talos/node.ts";
import { TestLab } from "./hypervisor/lab.ts";

/** The loopback ports of the Kubernetes API, and of each node by its address. */
const ports = vi.hoisted(() => new Map<string, number>());
const locate = (name: string) => ({ host: "127.0.0.1", port: known(ports.get(name)) });

vi.mock(import("../../src/lifecycle/infrastructure/rack.ts"), async (load) => {
  const real = await load();
  const createRackInfrastructure: typeof Rack.createRackInfrastructure = (...args) => ({
    ...real.createRackInfrastructure(...args),
    reach: async (address, port) => locate(port === API_PORT ? "api" : address),
    api: async () => [locate("api")],
  });
  return { createRackInfrastructure };
});
vi.mock(import("../../src/context/programs.ts"), async (load) => ({
  ...(await load()),
  findTalosctl: async () => "talosctl",
  needsTerraform: () => false,
  writeTerraformConfig: async () => undefined,
}));

const DEADLINE = ["--deadline", "1h"];
const CLEAN = { exit: 0, nodes: [{ outcome: "shut down" }, { outcome: "shut down" }] };
const OUTDATED_HINT = "pull the current home.secrets.age, or run castle secrets recover";
const WRONG_TOKEN = "castle@pve!lab=00000000-0000-0000-0000-000000000000";

/** A control plane and a worker. The VMs have the guest agent. */
async function prepare({ isOutdated = false, isPhysical = false, privileges = ROLE_PRIVILEGES } = {}) {
  const grants = { "/": [...ROLE_PRIVILEGES] };
  const lab = await TestLab.start({ grants });
  onTestFinished(() => lab.remove());
  const cwd = join(lab.folder, "checkout");
  const { endpoint, certificate: ca } = lab.hypervisor;
  const spec = {
    castle: "home",
    hypervisor: {
      proxmox: {
        endpoint,
        ca,
        node: "pve1",
        datastore: "local-lvm",
        imageDatastore: "local",
        bridge: "vmbr0",
      },
    },
    network: { cidr: "192.0.2.0/24", gateway: "192.0.2.1", vip: "192.0.2.10" },
    nodes: {
      controlPlanes: { count: 1, from: "192.0.2.11" },
      workers: { count: 1, from: "192.0.2.21", ...(isPhysical && { metal: {} }) },
    },
  };
  const edit = (more: object) => writeFile(join(cwd, "castle.yaml"), JSON.stringify({ ...spec, ...more }));
  await mkdir(cwd);
  await edit({});
  const { context } = fakeTerminal({ cwd });
  const env: Record<string, string | undefined> = { ...context.env, PROXMOX_VE_API_TOKEN: lab.token };
  const loaded = await loadCastle(context, "castle.yaml");
  const { nodes } = loaded.castle;
  const healthy = new HealthyNodes(loaded.castle, "home-cp-1", "");
  const servers = new Map<string, { stop(): void }>();
  for (const node of nodes) {
    const { vmid, name, address, metal } = node;
    if (metal === undefined)
      await lab.machine(vmid, "pve1", { name, tags: "castle;castle-home", agent: "1", start: 1 });
    const Shutdown = respondWith(() => {
      if (metal === undefined) lab.driver.exit(vmid, { kind: "shut-down" });
      setTimeout(() => server.stop(), 100);
      return {};
    });
    const server = await fakeNode(
      { ...healthy.answersOf(node), machine: { Shutdown } },
      { castle: isOutdated ? "stranger" : "fortress" },
    );
    onTestFinished(() => server.stop());
    servers.set(name, server);
    ports.set(address, server.port);
  }
  grants["/"] = [...privileges];
  const kubernetes = await StubApi.open((_, path) =>
    path.includes("/nodes/") ? refusal(404, "not found") : { body: { items: [] } },
  );
  onTestFinished(() => kubernetes.close());
  ports.set("api", kubernetes.port);
  await openSecretStore(loaded).put({
    talosconfig: talosconfig("fortress"),
    kubeconfig: isOutdated
      ? kubeconfigFor(credentials("fortress").authority, `https://127.0.0.1:${kubernetes.port}`)
      : kubernetes.kubeconfig,
  });
  const print = (...flags: string[]) => runCastle({ cwd, env }, "stop", ...flags);
  const stop = async (...flags: string[]) => {
    const { stdout, ...rest } = await print(...flags, "-o", "json");
    return { ...z.looseObject({}).parse(JSON.parse(stdout)), ...rest };
  };
  const [plane, worker] = [known(nodes[0]), known(nodes[1])];
  return { lab, cwd, env, edit, plane, worker, servers, kubernetes, print, stop };
}

describe("stop", () => {
  it("shuts down through Proxmox, workers first, if the cluster refuses its credentials", async () => {
    const { lab, plane, worker, stop } = await prepare({ isOutdated: true });
    const shutdown = vi.spyOn(lab.driver, "shutdown");
    expect(await stop(...DEADLINE)).toMatchObject({
      ...CLEAN,
      stderr: expect.stringContaining(OUTDATED_HINT),
    });
    expect(shutdown.mock.calls.map(([vmid]) => vmid)).toEqual([worker.vmid, plane.vmid]);
  });

  it("repeats a shutdown that fails before its time is up", async () => {
    const { lab, stop } = await prepare({ isOutdated: true });
    vi.spyOn(lab.driver, "shutdown").mockResolvedValueOnce();
    expect(await stop(...DEADLINE)).toMatchObject(CLEAN);
  });

  it("cuts the power only after the timeout, and then exits with 3", async () => {
    const { lab, plane, print } = await prepare({ isOutdated: true });
    lab.driver.deaf.add(plane.vmid);
    const begin = performance.now();
    expect(await print("--yes", "--timeout", "3")).toMatchObject({
      exit: 3,
      stdout: expect.stringContaining("cut the power of home-cp-1"),
    });
    expect(performance.now() - begin).toBeGreaterThan(3_000);
  });

  it.each([DEADLINE, ["--yes"]])("%s works with a store that it cannot decrypt", async (...flags) => {
    const { env, stop } = await prepare();
    env["CASTLE_AGE_IDENTITY"] = await generateIdentity();
    expect(await stop(...flags)).toMatchObject(CLEAN);
  });

  it("works while Infisical hangs", async () => {
    const { env, edit, stop } = await prepare({ isOutdated: true });
    const server = createServer(({ url }, response) => void (url === "/api/status" && response.end("{}")));
    await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
    onTestFinished(() => server.close().closeAllConnections());
    const { port } = z.object({ port: z.number() }).parse(server.address());
    await edit({
      secrets: { infisical: { project: "home", environment: "prod", url: `http://127.0.0.1:${port}` } },
    });
    Object.assign(env, { [CLIENT_ID]: "id", [CLIENT_SECRET]: "secret" });
    // The deadline counts from the start of the process.
    const [now, begin] = [performance.now.bind(performance), performance.now()];
    const clock = vi.spyOn(performance, "now").mockImplementation(() => now() - begin);
    onTestFinished(() => clock.mockRestore());
    expect(await stop("--deadline", "30")).toMatchObject(CLEAN);
  });

  it("shuts down through Talos if Proxmox rejects the token", async () => {
    const { env, stop } = await prepare();
    env["PROXMOX_VE_API_TOKEN"] = WRONG_TOKEN;
    expect(await stop("--yes")).toMatchObject({
      nodes: [{ outcome: "unconfirmed" }, { outcome: "unconfirmed" }],
    });
  });

  it("names a physical machine that refuses the talosconfig, and stops the others", async () => {
    const { lab, plane, stop } = await prepare({ isOutdated: true, isPhysical: true });
    expect(await stop("--yes", "--timeout", "3")).toMatchObject({
      code: "lifecycle/still-running",
      message: expect.stringContaining("refuses the talosconfig"),
    });
    expect(await lab.driver.state(plane.vmid)).toBe("stopped");
  });

  it("reaches a physical machine with the talosconfig of the last login if the store is unreadable", async () => {
    const { cwd, env, stop } = await prepare({ isPhysical: true });
    await writeFile((await castleHome(cwd, "home")).talosconfig, talosconfig("fortress").reveal());
    env["CASTLE_AGE_IDENTITY"] = await generateIdentity();
    expect(await stop(...DEADLINE)).toMatchObject({
      nodes: [{ reason: "it no longer responds" }, { outcome: "shut down" }],
    });
  });
});

describe("stop --dry-run", () => {
  const NAMES = ["secret-store", "proxmox-token", "talosconfig", "kubeconfig"];
  const toResult = (exit: number, ...statuses: string[]) => ({
    exit,
    done: false,
    plan: { refusals: [] },
    credentials: statuses.map((status, index) => ({ name: NAMES[index], status })),
  });

  it("passes with current credentials, and reports no response as unknown", async () => {
    const { lab, servers, worker, kubernetes, stop } = await prepare();
    expect(await stop("--dry-run")).toMatchObject(toResult(0, "ok", "ok", "ok", "ok"));
    servers.get(worker.name)?.stop();
    kubernetes.close();
    expect(await stop("--dry-run")).toMatchObject(toResult(3, "ok", "ok", "unknown", "unknown"));
    await lab.close();
    expect(await stop("--dry-run")).toMatchObject({ exit: 4, code: "infra/endpoint-unreachable" });
  });

  it("names the refused credentials, and what the real run would do", async () => {
    const { print, stop, worker } = await prepare({ isOutdated: true, isPhysical: true });
    expect(await stop("--dry-run")).toMatchObject(toResult(3, "ok", "ok", "refused", "refused"));
    const { stdout } = await print("--dry-run");
    for (const text of [OUTDATED_HINT, "through Proxmox", `cannot shut down ${worker.name}`])
      expect(stdout).toContain(text);
  });

  it("reports a token that may not switch the machines off", async () => {
    const { print } = await prepare({ privileges: ["VM.Audit"] });
    expect(await print("--dry-run")).toMatchObject({
      exit: 3,
      stdout: expect.stringContaining("lacks VM.PowerMgmt on"),
    });
  });

  it("says that nothing can be shut down without the store and the token", async () => {
    const { env, print, stop } = await prepare({ privileges: ["VM.Audit"] });
    env["CASTLE_AGE_IDENTITY"] = await generateIdentity();
    expect(await stop("--dry-run")).toMatchObject(
      toResult(3, "unavailable", "refused", "unavailable", "unavailable"),
    );
    expect((await print("--dry-run")).stdout).toContain("cannot shut down home-cp-1, home-worker-1");
    env["PROXMOX_VE_API_TOKEN"] = WRONG_TOKEN;
    expect(await stop("--dry-run")).toMatchObject({ exit: 1, code: "infra/token-rejected" });
  });
});
