import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { selectProviders } from "../../src/clients/machines/providers.ts";
import { locateTerraform } from "../../src/clients/machines/terraform-program.ts";
import { ensureMachines } from "../../src/cluster/infrastructure/machines.ts";
import { planNodeChange } from "../../src/cluster/node/node-change.ts";
import { rollChanges, syncGuestAgent } from "../../src/cluster/up/rolling-update.ts";
import type { Castle } from "../../src/spec/castle.ts";
import { Secret } from "../../src/support/secret.ts";
import { partOrSkip } from "../fixtures/parts.ts";
import { fakeCastles } from "../fixtures/talos/fake-castle.ts";
import { HealthyNodes } from "../fixtures/talos/healthy-nodes.ts";
import { testCastle, withExtensions } from "./infra-castle.ts";
import { type TestProxmox, startProxmox } from "./infra-hypervisor.ts";

const provider = await partOrSkip("terraform-provider-proxmox");
const castle = testCastle();
const [OLD, NEW] = ["machine: { kubelet: { a: 1 } }\n", "machine: { kubelet: { a: 2 } }\n"];

/** The real terraform on machines in memory, as `castle up` drives it where an edit restarts machines. */
describe.skipIf(provider === undefined)("machines of an edited spec", () => {
  const createCastle = fakeCastles();
  let proxmox: TestProxmox;

  beforeEach(async () => {
    proxmox = await startProxmox(provider ?? "");
  });
  afterEach(() => proxmox.lab.remove());

  async function runOf(edited: Castle, holder: string) {
    const nodes = new HealthyNodes(edited, holder, OLD);
    const { run, clients, reports } = await createCastle((node) => nodes.answersOf(node), edited);
    const infrastructure = {
      ...run.infrastructure,
      provider: selectProviders(proxmox.connection),
      provideImages: () => Promise.resolve(),
      occupant: () => Promise.resolve(undefined),
    };
    const home = { ...run.home, terraform: proxmox.directory };
    const programs = {
      ...run.programs,
      terraform: await locateTerraform(),
      terraformConfig: proxmox.cliConfig,
    };
    return { run: { ...run, infrastructure, home, programs }, clients, reports, nodes };
  }

  const machines = () =>
    [...proxmox.lab.driver.machines]
      .toSorted(([one], [other]) => one - other)
      .map(([vmid, { starts, config }]) => [vmid, starts, config?.memory]);

  it("are created first, and then restart one at a time, the holder of the VIP last", async () => {
    await proxmox.terraform({ ...castle, nodes: castle.nodes.slice(0, 4) }).apply();
    const before = machines();
    const nodes = castle.nodes.map((node) =>
      node.role === "controlplane" ? { ...node, memory: node.memory + 1024 } : node,
    );
    const edited = { ...castle, nodes };
    const { run, clients, reports } = await runOf(edited, "fortress-cp-1");

    await ensureMachines(run, Promise.resolve());
    expect(machines()).toEqual([...before, [8105, 1, 8192]]);

    await rollChanges({ run, clients, configs: new Map(), stablePeriod: 0 });
    const restarted = reports.flatMap((event) =>
      event.type === "started" && event.id.startsWith("restart-") && event.parent === undefined
        ? [event.id.split(".").at(-1)]
        : [],
    );
    expect(restarted).toEqual(["fortress-cp-2", "fortress-cp-3", "fortress-cp-1"]);
    expect(machines().map(([, , memory]) => memory)).toEqual([5120, 5120, 5120, 8192, 8192]);
    expect(await proxmox.terraform(edited).plan()).toMatchObject({ clean: true });
  });

  /** Without machines, only the configurations differ. */
  async function prepareRoll(holder = "fortress-cp-3") {
    const { run, clients, nodes } = await runOf(castle, holder);
    const roll = (config: string, timeout = run.timeout) => {
      const configs = new Map(castle.nodes.map(({ name }) => [name, new Secret(config)]));
      return rollChanges({ run: { ...run, timeout }, clients, configs, stablePeriod: 0, quietPeriod: 0 });
    };
    return { nodes, roll, changed: () => nodes.configured.map((name) => name.replace("fortress-", "")) };
  }

  it("get configurations that differ, the holder of the VIP last of the control planes", async () => {
    const { nodes, roll, changed } = await prepareRoll("fortress-cp-1");
    nodes.configs.set("fortress-worker-1", NEW);
    await roll(NEW);
    expect(changed()).toEqual(["cp-2", "cp-3", "cp-1", "worker-2"]);
  });

  it("are not changed after one has accepted its configuration but runs another", async () => {
    const { nodes, roll, changed } = await prepareRoll();
    nodes.deaf.add("fortress-cp-1");
    await expect(roll(NEW)).rejects.toMatchObject({
      code: "lifecycle/not-applied",
      details: { node: "fortress-cp-1", paths: ["machine.kubelet.a"] },
    });
    expect(changed()).toEqual(["cp-1"]);
  });

  it("keep a configuration whose system volumes differ, which is reported as deferred", async () => {
    const { roll, changed } = await prepareRoll();
    expect(await roll(`${NEW}---\nkind: VolumeConfig\nname: STATE\n`)).toEqual({ changed: 0, deferred: 5 });
    expect(changed()).toEqual([]);
  });

  it("get a fix although all of them are unhealthy, the worst first", async () => {
    const { nodes, roll, changed } = await prepareRoll();
    nodes.listUnmet = (name) =>
      nodes.configs.get(name) === NEW ? [] : ["nodeReady", ...(name.endsWith("cp-2") ? ["services"] : [])];
    await roll(NEW);
    expect(changed()).toEqual(["cp-2", "cp-1", "cp-3", "worker-1", "worker-2"]);
  });

  it("lose one node to a harmful spec, however often it is applied, and get it back when it is reverted", async () => {
    const { nodes, roll, changed } = await prepareRoll();
    nodes.listUnmet = (name) => (nodes.configs.get(name) === NEW ? ["nodeReady"] : []);
    await expect(roll(NEW, 1)).rejects.toThrow("fortress-cp-1: nodeReady fails");
    await expect(roll(NEW, 1)).rejects.toThrow("fortress-cp-1: nodeReady fails");
    await roll(OLD);
    expect(changed()).toEqual(["cp-1", "cp-1"]);
  });

  it("get the guest agent's device before its extension, and keep it until the extension is gone", async () => {
    const plain = withExtensions({ ...castle, nodes: castle.nodes.slice(0, 1) }, []);
    const [node] = plain.nodes;
    if (node === undefined) throw new Error("the castle has no node");
    await proxmox.terraform(plain).apply();
    const { run, clients, nodes } = await runOf(plain, node.name);
    const planned = async () => (await planNodeChange(run, clients, node, {})).machine?.values;
    await syncGuestAgent(run, clients, node, true);
    nodes.extensions = ["qemu-guest-agent"];
    expect(await planned()).toBeUndefined();
    nodes.extensions = [];
    expect(await planned()).toEqual([{ name: "guest agent", from: "on", to: "off" }]);
    await syncGuestAgent(run, clients, node);
    expect(await planned()).toBeUndefined();
  });
});
