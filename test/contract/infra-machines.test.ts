import { readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { CastleError } from "../../src/support/errors/castle-error.ts";
import { guestsAtRest } from "../../src/clients/machines/proxmox/guests-at-rest.ts";
import { machinePower, powerOn, shutDown } from "../../src/clients/machines/proxmox/machine-power.ts";
import { assertHostsOnline } from "../../src/clients/machines/proxmox/offline-hosts.ts";
import { preflight } from "../../src/clients/machines/proxmox/preflight.ts";
import { ProxmoxClient } from "../../src/clients/machines/proxmox/proxmox-client.ts";
import { partOrSkip } from "../fixtures/parts.ts";
import { machineBody, record } from "./hypervisor/lab.ts";
import { testCastle, withExtensions } from "./infra-castle.ts";
import { type TestProxmox, startProxmox } from "./infra-hypervisor.ts";

const provider = await partOrSkip("terraform-provider-proxmox");
const plain = testCastle();
// Its machines count on a guest agent, which does not respond until Talos is configured.
const castle = withExtensions(plain, ["siderolabs/qemu-guest-agent"]);
const [first, second] = castle.nodes;

const isUnreachable = () => Promise.reject(new CastleError("talos/unreachable", { message: "no answer" }));

/** Each test goes on with the machines that the one before left, as days of a castle follow each other. */
describe.skipIf(provider === undefined)("infra, on hosts that change outside of castle,", () => {
  const offline = new Set<string>();
  const unreachable = new Set(castle.nodes.map(({ vmid }) => vmid));
  let proxmox: TestProxmox;
  let client: ProxmoxClient;

  beforeAll(async () => {
    proxmox = await startProxmox(provider ?? "", {
      outages: { hosts: offline, agents: unreachable },
      containers: [{ vmid: 900, host: "pve1", name: "mail" }],
    });
    client = new ProxmoxClient(proxmox.connection);
    await proxmox.terraform(castle).apply();
  });

  afterAll(async () => {
    await client.close();
    await proxmox.lab.remove();
  });

  const starts = () => [...proxmox.lab.driver.machines.values()].map((machine) => machine.starts);

  // The provider would wait 15 minutes for each machine's agent.
  it("adopts machines whose guest agents do not respond, without waiting for them", {
    timeout: 900_000,
  }, async () => {
    await rm(proxmox.directory, { recursive: true });
    const terraform = proxmox.terraform(castle);
    const plan = await terraform.plan();
    expect(plan).toMatchObject({ creates: [], replaces: [], destroys: [] });
    expect(plan.updates.filter(({ restarts }) => restarts)).toEqual([]);
    await terraform.apply();
    expect(await proxmox.terraform(castle).plan()).toMatchObject({ clean: true });
    expect(starts()).toEqual([1, 1, 1, 1, 1]);
  });

  it("leaves a machine where it was migrated to, and finds it there", async () => {
    const { vmid = 0, host = "" } = second ?? {};
    await proxmox.lab.task("POST", `nodes/${host}/qemu/${vmid}/migrate`, { target: "pve3", online: true });
    expect(await proxmox.terraform(castle).plan()).toMatchObject({ clean: true });
    expect(await machinePower(client, { host, vmid })).toBe("running");
    const askGuest = async () => proxmox.lab.driver.exit(vmid, { kind: "shut-down" });
    expect(await shutDown(client, { host, vmid }, { askGuest, timeout: 5000 })).toBe(true);
    expect(await machinePower(client, { host, vmid })).toBe("stopped");
    await powerOn(client, { host, vmid });
    expect(await machinePower(client, { host, vmid })).toBe("running");
  });

  it("cuts the power of a guest that does not shut down", async () => {
    const { vmid = 0 } = first ?? {};
    proxmox.lab.driver.deaf.add(vmid);
    expect(await shutDown(client, { vmid }, { askGuest: isUnreachable, timeout: 1000 })).toBe(false);
    proxmox.lab.driver.deaf.delete(vmid);
    await powerOn(client, { host: "pve1", vmid });
    expect(await shutDown(client, { vmid }, { askGuest: async () => undefined, timeout: 100 })).toBe(false);
    await powerOn(client, { host: "pve1", vmid });
    expect(await machinePower(client, { vmid })).toBe("running");
  });

  it("plans a pending change until the machine restarts", async () => {
    const { vmid = 0, name = "" } = first ?? {};
    const wanted = {
      ...castle,
      nodes: castle.nodes.map((node) => (node.vmid === vmid ? { ...node, memory: 5120 } : node)),
    };
    await proxmox.lab.call("PUT", `nodes/pve1/qemu/${vmid}/config`, { memory: 5120 });
    expect((await proxmox.terraform(wanted).plan()).updates).toMatchObject([
      { title: `machine ${name}`, attributes: ["memory"], restarts: true },
    ]);
    await proxmox.lab.task("POST", `nodes/pve1/qemu/${vmid}/status/reboot`);
    expect(await proxmox.terraform(wanted).plan()).toMatchObject({ clean: true });
    await proxmox.lab.call("PUT", `nodes/pve1/qemu/${vmid}/config`, { memory: 4096 });
    await proxmox.lab.task("POST", `nodes/pve1/qemu/${vmid}/status/reboot`);
  });

  it("reports an offline host and its nodes before it attempts anything", async () => {
    offline.add("pve1");
    const named = {
      code: "infra/host-offline",
      message: "Proxmox host pve1 is offline; it has fortress-cp-1 (VM 8101), fortress-worker-1 (VM 8104)",
    };
    await expect(proxmox.terraform(castle).plan()).rejects.toMatchObject(named);
    await expect(preflight(castle, proxmox.connection, { client })).rejects.toMatchObject(named);
    expect(await machinePower(client, { host: "pve1", vmid: first?.vmid ?? 0 })).toBe("unknown");
    expect(await machinePower(client, { host: "pve3", vmid: second?.vmid ?? 0 })).toBe("running");
  });

  it("recreates a node whose host is lost, once Proxmox no longer lists its machine", async () => {
    const node = first ?? castle.nodes[0];
    if (node === undefined) throw new Error("the castle has no nodes");
    const moved = {
      ...castle,
      nodes: castle.nodes.map((each) => (each.host === "pve1" ? { ...each, host: "pve2" } : each)),
    };
    await expect(assertHostsOnline(client, moved)).rejects.toMatchObject({
      code: "infra/host-offline",
      hint: expect.stringContaining(
        [
          "pvecm delnode pve1",
          "rm /etc/pve/nodes/pve1/qemu-server/8101.conf",
          "rm /etc/pve/nodes/pve1/qemu-server/8104.conf",
        ].join("\n"),
      ),
    });
    await forget("pve1");
    await assertHostsOnline(client, moved);
    expect(await proxmox.terraform(moved).remove([node.name])).toEqual([]);
    const terraform = proxmox.terraform(moved);
    expect((await terraform.plan()).refusal).toBeUndefined();
    await terraform.apply();
    expect(await machinePower(client, { host: "pve2", vmid: node.vmid })).toBe("running");
    expect(await proxmox.terraform(moved).plan()).toMatchObject({ clean: true });
  });

  it("destroys the machines that it can reach, and reports those that remain", async () => {
    offline.clear();
    offline.add("pve3");
    const stays = (await client.machines()).filter(({ host }) => host === "pve3").map(({ vmid }) => vmid);
    expect(stays.length).toBeGreaterThan(0);
    await proxmox.terraform(castle).destroy();
    expect(new Set(proxmox.lab.driver.machines.keys())).toEqual(new Set(stays));
    const warnings = proxmox.events.filter(({ type }) => type === "warning");
    expect(JSON.stringify(warnings)).toContain(`VM ${stays[0]} was not deleted: its host pve3 is offline`);
    offline.clear();
    await proxmox.terraform(castle).destroy();
    expect(proxmox.lab.driver.machines.size).toBe(0);
  });

  it("waits for a machine with one of its IDs that is still being created", async () => {
    const { vmid = 0 } = first ?? {};
    await proxmox.lab.image(vmid);
    proxmox.lab.driver.hold("create");
    await proxmox.lab.call("POST", "nodes/pve1/qemu", machineBody(vmid, { tags: "castle-fortress" }));
    const messages: string[] = [];
    const looked = guestsAtRest(client, castle, { onWait: (message) => messages.push(message) });
    setTimeout(() => proxmox.lab.driver.release(), 100);
    expect((await looked).find((guest) => guest.vmid === vmid)).toMatchObject({ tags: ["castle-fortress"] });
    expect(messages).toContain(`pve1 is still creating VM ${vmid}`);
  });

  it("treats a task that ends with warnings as successful", async () => {
    const { vmid = 0 } = first ?? {};
    proxmox.lab.driver.refusals.set("start", "WARNINGS: 2");
    await powerOn(client, { host: "pve1", vmid });
    proxmox.lab.driver.refusals.set("start", "no space left on device");
    await expect(powerOn(client, { host: "pve1", vmid })).rejects.toThrow("no space left on device");
    proxmox.lab.driver.refusals.clear();
  });

  it("reports a VM ID that a container uses", async () => {
    const nodes = castle.nodes.map((node, index) => (index === 0 ? { ...node, vmid: 900 } : node));
    const faults = await preflight({ ...castle, nodes }, proxmox.connection, { client });
    expect(faults).toContainEqual({
      message: "VM ID 900 is used by the container 900 (mail) on pve1",
      hint: expect.stringContaining("choose another ID"),
    });
  });

  /** What `rm /etc/pve/nodes/HOST/qemu-server/*.conf` does. */
  async function forget(host: string): Promise<void> {
    const { port } = new URL(proxmox.lab.hypervisor.endpoint);
    await proxmox.lab.close();
    const path = join(proxmox.lab.folder, "hypervisor.json");
    const state = record(JSON.parse(await readFile(path, "utf8")));
    const vms = Array.isArray(state["vms"]) ? state["vms"].map(record) : [];
    for (const { vmid } of vms.filter((vm) => vm["host"] === host))
      proxmox.lab.driver.machines.delete(Number(vmid));
    await writeFile(path, JSON.stringify({ ...state, vms: vms.filter((vm) => vm["host"] !== host) }));
    await proxmox.lab.open(Number(port));
  }
});
