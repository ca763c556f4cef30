import { readdir, readFile, rm, stat, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import type { Castle } from "../../src/spec/castle.ts";
import { preflight } from "../../src/clients/machines/proxmox/preflight.ts";
import { ProxmoxClient } from "../../src/clients/machines/proxmox/proxmox-client.ts";
import { Secret } from "../../src/support/secret.ts";
import { partOrSkip } from "../fixtures/parts.ts";
import { testCastle, withExtensions } from "./infra-castle.ts";
import { type TestProxmox, startProxmox } from "./infra-hypervisor.ts";

const provider = await partOrSkip("terraform-provider-proxmox");
const castle = testCastle();
const ids = castle.nodes.map((node) => node.vmid);

/** The real terraform and the real provider, driven as `castle up` and `castle down` drive them. */
describe.skipIf(provider === undefined)("infra against the hypervisor", () => {
  let proxmox: TestProxmox;

  beforeEach(async () => {
    proxmox = await startProxmox(provider ?? "");
  });

  afterEach(async () => {
    await proxmox.lab.remove();
  });

  const existing = () => [...proxmox.lab.driver.machines.keys()].sort((a, b) => a - b);
  const starts = () => [...proxmox.lab.driver.machines.values()].map((machine) => machine.starts);

  async function createMachines(wanted: Castle = castle): Promise<void> {
    const terraform = proxmox.terraform(wanted);
    const plan = await terraform.plan();
    expect(plan.creates).toHaveLength(wanted.nodes.length + 3);
    await terraform.apply();
  }

  it("creates five machines, and a second plan is clean", async () => {
    await createMachines();
    expect(existing()).toEqual(ids);
    expect(proxmox.lab.driver.machines.get(8101)?.config).toMatchObject({
      name: "fortress-cp-1",
      cores: 2,
      memory: 4096,
      image: "v1.11.5",
      nameservers: ["192.168.1.1"],
      cards: [{ mac: "BC:24:11:00:00:01", address: "192.168.1.211/24", gateway: "192.168.1.1" }],
    });
    expect(await proxmox.terraform(castle).plan()).toMatchObject({ clean: true });
    const finished = proxmox.events.filter((event) => event.type === "finished").map((event) => event.id);
    expect(finished).toContain("infra-create-fortress-worker-2");
  });

  it("writes no token and leaves nothing readable to others", async () => {
    await createMachines();
    const secret = proxmox.connection.token.reveal().split("=")[1] ?? "";
    const entries = await readdir(proxmox.directory, { withFileTypes: true });
    for (const file of entries.filter((entry) => entry.isFile())) {
      expect(await readFile(join(proxmox.directory, file.name), "latin1")).not.toContain(secret);
    }
    expect((await stat(join(proxmox.directory, "terraform.tfstate"))).mode & 0o777).toBe(0o600);
    expect(JSON.stringify(proxmox.events)).not.toContain(secret);
    expect((await stat(proxmox.directory)).mode & 0o777).toBe(0o700);
  });

  it("finds the same machines again when its state is lost, and touches none", async () => {
    await createMachines();
    await rm(proxmox.directory, { recursive: true });
    const terraform = proxmox.terraform(castle);
    const plan = await terraform.plan();
    expect(plan).toMatchObject({ creates: [], replaces: [], destroys: [] });
    expect(plan.adopts).toHaveLength(8);
    expect(plan.updates.filter(({ restarts }) => restarts)).toEqual([]);
    await terraform.apply();
    expect(await terraform.plan()).toMatchObject({ clean: true });
    expect(starts()).toEqual([1, 1, 1, 1, 1]);
  });

  it("adopts machines with a guest agent and a VLAN without waiting or restarting", async () => {
    const rich = {
      ...withExtensions(castle, ["siderolabs/qemu-guest-agent"]),
      network: { ...castle.network, vlan: 42 },
    };
    await createMachines(rich);
    expect(await proxmox.terraform(rich).plan()).toMatchObject({ clean: true });
    await rm(proxmox.directory, { recursive: true });
    const terraform = proxmox.terraform(rich);
    const plan = await terraform.plan();
    expect(plan.updates.filter(({ restarts }) => restarts)).toEqual([]);
    await terraform.apply();
    expect(await terraform.plan()).toMatchObject({ clean: true });
    expect(starts()).toEqual([1, 1, 1, 1, 1]);
  });

  it("changes memory only once the machine is off", async () => {
    await createMachines();
    const nodes = castle.nodes.map((node) => (node.vmid === 8104 ? { ...node, memory: 9216 } : node));
    const terraform = proxmox.terraform({ ...castle, nodes });
    const plan = await terraform.plan();
    expect(plan.updates).toMatchObject([
      { title: "machine fortress-worker-1", attributes: ["memory"], restarts: true },
    ]);
    await terraform.apply();
    expect(starts()).toEqual([1, 1, 1, 1, 1]);
    await proxmox.lab.task("POST", "nodes/pve1/qemu/8104/status/stop");
    await terraform.apply();
    expect(proxmox.lab.driver.machines.get(8104)?.config?.memory).toBe(9216);
    expect(await terraform.plan()).toMatchObject({ clean: true });
  });

  it("leaves machines alone when the Talos version changes", async () => {
    await createMachines();
    const newer = { ...castle, talos: { ...castle.talos, version: "v1.11.6" } };
    const terraform = proxmox.terraform(newer);
    const plan = await terraform.plan();
    expect(plan.refusal).toBeUndefined();
    expect([...plan.updates, ...plan.replaces].filter(({ machine }) => machine !== undefined)).toEqual([]);
    await terraform.apply();
    expect(starts()).toEqual([1, 1, 1, 1, 1]);
    expect(await terraform.plan()).toMatchObject({ clean: true });
  });

  it("refuses to recreate or to drop a control plane", async () => {
    await createMachines();
    const moved = castle.nodes.map((node) => (node.vmid === 8101 ? { ...node, vmid: 8199 } : node));
    const recreate = proxmox.terraform({ ...castle, nodes: moved });
    expect((await recreate.plan()).refusal).toContain("replace fortress-cp-1 (");
    await expect(recreate.apply()).rejects.toMatchObject({ code: "infra/plan-refused" });
    const dropped = proxmox.terraform({ ...castle, nodes: castle.nodes.slice(1) });
    expect((await dropped.plan()).refusal).toContain("destroy fortress-cp-1");
    expect(existing()).toEqual(ids);
  });

  it("refuses to drop a worker, and names the command that removes it", async () => {
    await createMachines();
    const terraform = proxmox.terraform({ ...castle, nodes: castle.nodes.slice(0, 4) });
    expect((await terraform.plan()).destroys.map(({ title }) => title)).toEqual([
      "machine fortress-worker-2",
    ]);
    await expect(terraform.apply()).rejects.toMatchObject({
      code: "infra/plan-refused",
      hint: "put fortress-worker-2 back into castle.yaml, then remove it with castle scale",
    });
    expect(existing()).toEqual(ids);
  });

  it("destroys all of its own machines and images", async () => {
    await createMachines();
    expect(await proxmox.terraform(castle).destroy()).toHaveLength(5);
    expect(existing()).toEqual([]);
    const client = new ProxmoxClient(proxmox.connection);
    expect(await client.images("pve1", "local")).toEqual([]);
    await client.close();
    expect(await proxmox.terraform(castle).destroy()).toEqual([]);
  });

  it("destroys the nodes that the state has lost, and reports machines that only have the tag", async () => {
    await createMachines();
    await rm(proxmox.directory, { recursive: true });
    await proxmox.terraform({ ...castle, nodes: castle.nodes.slice(0, 3) }).destroy();
    expect(existing()).toEqual(ids.slice(3));
    expect(JSON.stringify(proxmox.events)).toContain("VM 8104 (fortress-worker-1) on pve1 has the tag");
  });

  it("adopts under the right names after a destroy that was cut off", async () => {
    await createMachines();
    await rm(proxmox.directory, { recursive: true });
    const controller = new AbortController();
    const watch = waitFor(() =>
      proxmox.events.some((event) => event.type === "started" && event.id.includes("taken-")),
    );
    const destroyed = proxmox.terraform(castle).destroy(controller.signal);
    await watch;
    controller.abort();
    await expect(destroyed).rejects.toMatchObject({ code: "command/interrupted" });
    const terraform = proxmox.terraform(castle);
    expect((await terraform.plan()).refusal).toBeUndefined();
    await terraform.apply();
    expect(await terraform.plan()).toMatchObject({ clean: true });
    expect(existing()).toEqual(ids);
  });

  it("deletes nothing if one machine has lost the tag", async () => {
    await createMachines();
    await proxmox.lab.call("PUT", "nodes/pve2/qemu/8102/config", { tags: "somebody-else" });
    const destroyed = proxmox.terraform(castle).destroy();
    await expect(destroyed).rejects.toThrow(/VM 8102 \(fortress-cp-2\) on pve2 does not have the tag/);
    await expect(destroyed).rejects.toMatchObject({ code: "infra/foreign-machine" });
    expect(existing()).toEqual(ids);
  });

  it("does not take a VM ID from another machine", async () => {
    await proxmox.lab.call("POST", "nodes/pve1/qemu", { vmid: 8101, name: "mail" });
    await waitFor(() => proxmox.lab.driver.machines.has(8101));
    const client = new ProxmoxClient(proxmox.connection);
    const listFaults = () => preflight(castle, proxmox.connection, { client });
    // The name is listed once the task that makes the machine has ended.
    await expect
      .poll(listFaults, { timeout: 10_000 })
      .toMatchObject([{ message: expect.stringContaining("8101 is used by VM 8101 (mail) on pve1") }]);
    await client.close();
    const terraform = proxmox.terraform(castle);
    await terraform.plan();
    // The provider tries again after Proxmox' 500 and takes "already exists" for its own success: it fails later.
    await expect(terraform.apply()).rejects.toMatchObject({ code: expect.stringMatching(/^infra\//) });
    expect(proxmox.lab.driver.machines.get(8101)?.starts).toBe(0);
  });

  it("reports a wrong token, from both the client and the provider", async () => {
    await createMachines();
    const wrong = { ...proxmox.connection, token: new Secret("castle@pve!lab=not-the-token") };
    await expect(proxmox.terraform(castle, wrong).plan()).rejects.toMatchObject({
      code: "infra/token-rejected",
    });
    const client = new ProxmoxClient(wrong);
    await expect(client.version()).rejects.toMatchObject({ code: "infra/token-rejected" });
    await client.close();
  });

  it("reports an unreachable endpoint and an untrusted certificate", async () => {
    const nobody = { ...proxmox.connection, endpoint: "https://127.0.0.1:9" };
    await expect(proxmox.terraform(castle, nobody).plan()).rejects.toMatchObject({
      code: "infra/endpoint-unreachable",
    });
    const strict = { ...proxmox.connection, trust: { kind: "system" } as const };
    await expect(proxmox.terraform(castle, strict).plan()).rejects.toMatchObject({
      code: "infra/certificate-untrusted",
    });
  });

  it.each([
    ["terraform and provider", 3],
    ["terraform and provider", 6],
    ["terraform and provider", 8],
    ["terraform alone", 7],
  ] as const)("converges after %s were killed when %d resources had been begun", async (victims, enough) => {
    const first = proxmox.terraform(castle);
    await first.plan();
    const seen = () => proxmox.events.filter((event) => event.type === "started").length;
    const applied = first.apply().then(
      () => "finished",
      () => "failed",
    );
    await waitFor(() => seen() >= enough);
    await killTerraform(proxmox.directory, victims);
    expect(await applied).toBe("failed");
    const second = proxmox.terraform(castle);
    expect((await second.plan()).refusal).toBeUndefined();
    await second.apply();
    expect(existing()).toEqual(ids);
    expect([...proxmox.lab.driver.machines.values()].map(({ power }) => power)).toEqual(
      ids.map(() => "running"),
    );
    expect(await second.plan()).toMatchObject({ clean: true });
  });

  it("converges after an interrupt, and keeps what was created", async () => {
    const controller = new AbortController();
    const first = proxmox.terraform(castle);
    await first.plan();
    const applied = first.apply(controller.signal);
    await Promise.all([
      expect(applied).rejects.toMatchObject({ code: "command/interrupted" }),
      waitFor(() => proxmox.lab.driver.machines.size > 0).then(() => controller.abort()),
    ]);
    const second = proxmox.terraform(castle);
    const plan = await second.plan();
    expect(plan).toMatchObject({ replaces: [], destroys: [] });
    await second.apply();
    expect(existing()).toEqual(ids);
    expect(await second.plan()).toMatchObject({ clean: true });
  });

  it("is not held up by the lock file of a dead process", async () => {
    await createMachines();
    const lock = join(proxmox.directory, ".terraform.tfstate.lock.info");
    await writeFile(lock, JSON.stringify({ ID: "dead", Operation: "OperationTypeApply", Who: "nobody" }));
    await writeFile(join(proxmox.directory, "terraform.pid"), "999999\n");
    expect(await proxmox.terraform(castle).plan()).toMatchObject({ clean: true });
    await expect(stat(lock)).rejects.toMatchObject({ code: "ENOENT" });
  });
});

describe.skipIf(provider === undefined)("preflight against the hypervisor", () => {
  it("finds no faults in a hypervisor that is ready", async () => {
    const proxmox = await startProxmox(provider ?? "");
    const client = new ProxmoxClient(proxmox.connection);
    expect(await preflight(castle, proxmox.connection, { client })).toEqual([]);
    await client.close();
    await proxmox.lab.remove();
  });

  it("finds every fault at once", async () => {
    const proxmox = await startProxmox(provider ?? "", {
      hosts: ["pve1", "pve2"],
      storages: [{ name: "local", type: "dir", content: ["iso"] }],
      bridges: ["vmbr7"],
      grants: { "/": ["Sys.Audit", "Datastore.Audit", "SDN.Audit", "VM.Audit"] },
    });
    const client = new ProxmoxClient(proxmox.connection);
    const faults = await preflight(castle, proxmox.connection, { client });
    await client.close();
    await proxmox.lab.remove();
    const text = faults.map(({ message, hint }) => `${message}\n${hint}`).join("\n");
    expect(text).toContain("there is no Proxmox node pve3, found pve1, pve2");
    expect(text).toContain("VM.PowerMgmt");
    expect(text).toContain("pveum acl modify / ");
    expect(text).toContain("there is no storage local-lvm on pve1, pve2, found local");
    expect(text).toContain("pvesm set local --content iso,import");
    expect(text).toContain("there is no bridge vmbr0 on pve1, pve2, found vmbr7");
  });
});

/** SIGKILL to terraform, or to its provider as well, as a crash of the machine would end them. */
async function killTerraform(
  directory: string,
  victims: "terraform and provider" | "terraform alone",
): Promise<void> {
  const pid = Number.parseInt(await readFile(join(directory, "terraform.pid"), "utf8"), 10);
  process.kill(victims === "terraform alone" ? pid : -pid, "SIGKILL");
}

async function waitFor(condition: () => boolean): Promise<void> {
  const end = performance.now() + 30_000;
  while (!condition()) {
    if (performance.now() > end) throw new Error("the condition did not come about in 30 s");
    await delay(10);
  }
}
