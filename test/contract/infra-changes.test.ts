import { afterEach, beforeEach, expect, it, vi } from "vitest";
import { join } from "node:path";
import { rm } from "node:fs/promises";
import { sample, shuffledSubarray } from "fast-check";
import { setMaxListeners } from "node:events";
import { ensureMachines, planMachineChange } from "../../src/cluster/infrastructure/machines.ts";
import { getNode } from "../../src/features/nodes/replace.ts";
import { rollChanges } from "../../src/cluster/up/rolling-update.ts";
import { describeChange } from "../../src/clients/machines/plan.ts";
import { selectProviders } from "../../src/clients/machines/providers.ts";
import { updateStoppedMachine } from "../../src/clients/machines/proxmox/machine-changes.ts";
import { withProxmox } from "../../src/clients/machines/proxmox/proxmox-client.ts";
import { Terraform } from "../../src/clients/machines/proxmox/terraform.ts";
import { locateTerraform } from "../../src/clients/machines/terraform-program.ts";
import type { Castle, CastleNode } from "../../src/spec/castle.ts";
import { controlPlanes } from "../../src/spec/control-planes.ts";
import { part } from "../fixtures/parts.ts";
import { fakeCastles, respondWith } from "../fixtures/talos/fake-castle.ts";
import { HealthyNodes } from "../fixtures/talos/healthy-nodes.ts";
import { TEST_SEED } from "../fixtures/test-seed.ts";
import type { Body } from "./hypervisor/lab.ts";
import { testCastle, withExtensions } from "./infra-castle.ts";
import {
  createVolume,
  editMachine,
  type TestProxmox,
  readOptions,
  startProxmox,
} from "./infra-hypervisor.ts";

const initial = testCastle({ nodes: testCastle().nodes.slice(0, 4) });
const first = getNode({ castle: initial }, "fortress-cp-1");
const createCastle = fakeCastles();
let proxmox: TestProxmox;
let castle: Castle;
let datastore: string;
let managed: Set<number>;
let clones: number[];
/** The devices that were added by hand, by VM ID. */
let foreign: Map<number, Record<string, unknown>>;

beforeEach(async () => {
  const agents = new Set(initial.nodes.map(({ vmid }) => vmid));
  proxmox = await startProxmox(await part("terraform-provider-proxmox"), {
    outages: { agents },
    hasAnyHardware: true,
    jobs: { highAvailability: (managed = new Set()) },
  });
  [castle, datastore, foreign, clones] = [initial, proxmox.connection.datastore, new Map(), []];
  // Otherwise the hypervisor pauses between restarts, for the sake of real nodes.
  vi.spyOn(proxmox.lab.driver, "hasBeenReady").mockResolvedValue(false);
  await proxmox.terraform(castle).apply();
});
afterEach(() => proxmox.lab.remove());

async function openRun() {
  const nodes = new HealthyNodes(castle, first.name, "machine: {}\n");
  const { run, clients, reports } = await createCastle((node) => {
    const answers = nodes.answersOf(node);
    const Shutdown = respondWith(() => {
      proxmox.lab.driver.exit(node.vmid, { kind: "shut-down" });
      return {};
    });
    return { ...answers, machine: { ...answers.machine, Shutdown } };
  }, castle);
  setMaxListeners(0, run.signal);
  const infrastructure = {
    ...run.infrastructure,
    provider: selectProviders({ ...proxmox.connection, datastore }),
    provideImages: () => Promise.resolve(),
    occupant: () => Promise.resolve(undefined),
  };
  const programs = {
    ...run.programs,
    terraform: await locateTerraform(),
    terraformConfig: proxmox.cliConfig,
  };
  return {
    run: { ...run, infrastructure, programs, home: { ...run.home, terraform: proxmox.directory } },
    clients,
    reports,
  };
}

const ensure = async () => ensureMachines((await openRun()).run, Promise.resolve());
const getMachine = ({ vmid }: CastleNode) => proxmox.lab.driver.machines.get(vmid);
const countStarts = () => castle.nodes.map((node) => getMachine(node)?.starts ?? 0);

async function shutDown({ host, vmid }: CastleNode): Promise<void> {
  await proxmox.lab.task("POST", `nodes/${host}/qemu/${vmid}/status/shutdown`);
  await expect.poll(() => proxmox.lab.status(vmid, host), { timeout: 10_000 }).toBe("stopped");
}

function editNodes(edit: (node: CastleNode) => Partial<CastleNode>): void {
  castle = { ...castle, nodes: castle.nodes.map((node) => ({ ...node, ...edit(node) })) };
}

async function addDevice(node: CastleNode, key: string, value: string): Promise<void> {
  if (key.startsWith("hostpci")) proxmox.lab.editAsRoot(node.vmid, { [key]: value });
  else await editMachine(proxmox, node, { [key]: value });
  foreign.set(node.vmid, { ...foreign.get(node.vmid), [key]: (await readOptions(proxmox, node))[key] });
}

interface Edit {
  readonly name: string;
  /** @param count tells the devices of repeated edits apart; from 1 on */
  readonly apply: (nodes: readonly CastleNode[], count: number) => unknown;
  readonly mayRestart?: true;
}

function defineDevice(kind: string, value: string): Edit {
  return {
    name: `add ${kind}`,
    apply: (nodes, count) => Promise.all(nodes.map((node) => addDevice(node, `${kind}${count}`, value))),
  };
}

function defineHandEdit(options: Body): Edit {
  return {
    name: JSON.stringify(options),
    apply: (nodes) => Promise.all(nodes.map((node) => editMachine(proxmox, node, options))),
  };
}

function defineSpecEdit(name: string, edit: (count: number) => Partial<Castle>): Edit {
  return { name, mayRestart: true, apply: (_nodes, count) => (castle = { ...castle, ...edit(count) }) };
}

const LOSE_STATE: Edit = {
  name: "lose the state",
  apply: () => rm(join(proxmox.directory, "terraform.tfstate"), { force: true }),
};
const EDITS: readonly Edit[] = [
  LOSE_STATE,
  LOSE_STATE,
  defineDevice("serial", "socket"),
  defineDevice("net", "virtio,bridge=vmbr0"),
  defineDevice("usb", "mapping=stick"),
  defineDevice("hostpci", "0000:7f:00.0"),
  defineDevice("scsi", "local-lvm:1"),
  {
    name: "attach another owner's volume",
    apply: async (nodes, count) => {
      for (const node of nodes) {
        await addDevice(
          node,
          `virtio${count}`,
          await createVolume(proxmox, node.host, 9999, `${node.name}-${count}`),
        );
      }
    },
  },
  { name: "high availability", apply: (nodes) => nodes.map(({ vmid }) => managed.add(vmid)) },
  {
    name: "clone",
    apply: ([{ vmid, host, name } = first], count) => {
      clones.push(500 + count);
      return proxmox.lab.clone(vmid, host, { newid: 500 + count, name: count === 1 ? "my-copy" : name });
    },
  },
  {
    name: "a backup locks a machine that is due for a restart",
    mayRestart: true,
    apply: async ([node = first]) => {
      await ensure();
      await editMachine(proxmox, node, { balloon: 512 });
      const unlock = proxmox.lab.lockForBackup(node.vmid);
      const { run, clients } = await openRun();
      const rolled = rollChanges({ run, clients, configs: new Map(), stablePeriod: 0, quietPeriod: 0 });
      await expect(rolled).rejects.toMatchObject({ code: "infra/machine-locked" });
      expect(getMachine(node)?.power).toBe("running");
      unlock();
    },
  },
  defineHandEdit({ name: "renamed", onboot: 0 }),
  defineHandEdit({ vga: "std", machine: "q35" }),
  { ...defineHandEdit({ cores: 7, cpu: "host" }), mayRestart: true },
  { ...defineHandEdit({ agent: 1 }), mayRestart: true },
  { name: "shut one down", mayRestart: true, apply: ([node = first]) => shutDown(node) },
  { name: "memory", mayRestart: true, apply: () => editNodes(({ memory }) => ({ memory: memory + 512 })) },
  { name: "disk", mayRestart: true, apply: () => editNodes(({ disk }) => ({ disk: disk + 1 })) },
  {
    name: "storage",
    mayRestart: true,
    apply: (_nodes, count) => (datastore = count === 1 ? "local" : "local-lvm"),
  },
  defineSpecEdit("network", (count) => ({
    network: {
      ...initial.network,
      dns: ["192.168.1.9", `192.168.1.${count}`],
      ...(count === 1 ? { vlan: 42 } : {}),
    },
  })),
  defineSpecEdit("guest agent", (count) =>
    withExtensions(castle, count === 1 ? ["siderolabs/qemu-guest-agent"] : []),
  ),
];

/** Every edit twice, in random order and on random machines, three before each run. */
function sampleRounds() {
  const orders = sample(shuffledSubarray([...EDITS], { minLength: EDITS.length }), {
    seed: TEST_SEED,
    numRuns: 2,
    unbiased: true,
  });
  const steps = orders.flatMap((edits, index) => edits.map((edit) => ({ ...edit, count: index + 1 })));
  const machines = shuffledSubarray([...initial.nodes], { minLength: 2 });
  return sample(machines, { seed: TEST_SEED, numRuns: steps.length / 3, unbiased: true }).map(
    (nodes, index) => ({ nodes, edits: steps.slice(index * 3, index * 3 + 3) }),
  );
}

it(`never has two control planes off, leaves none off, and loses no foreign device, volume or clone (seed ${TEST_SEED})`, async () => {
  const { driver } = proxmox.lab;
  const [start, powerCuts] = [driver.start.bind(driver), vi.spyOn(driver, "powerOff")];
  let mostOff = 0;
  // The number of stopped machines falls only with a start.
  driver.start = (config) => {
    mostOff = Math.max(
      mostOff,
      controlPlanes(castle).filter((node) => getMachine(node)?.power !== "running").length,
    );
    return start(config);
  };
  for (const { nodes, edits } of sampleRounds()) {
    for (const { apply, count } of edits) await apply(nodes, count);
    const after = edits.map(({ name }) => name).join(", ");
    const before = countStarts();
    const { run, clients } = await openRun();
    await ensureMachines(run, Promise.resolve());
    await rollChanges({ run, clients, configs: new Map(), stablePeriod: 0, quietPeriod: 0 });
    const restarted = countStarts().some((starts, index) => starts !== before[index]);
    const needless = restarted && !edits.some(({ mayRestart }) => mayRestart === true);
    expect({ after, twoOff: mostOff > 1, needless }).toEqual({ after, twoOff: false, needless: false });
    for (const node of castle.nodes) {
      const { name, cores, memory, disk, vmid } = node;
      const scsi0 = expect.stringMatching(`^${datastore}:.*size=${disk}G`);
      expect({ after, ...(await readOptions(proxmox, node)) }).toMatchObject({
        after,
        name,
        scsi0,
        ...foreign.get(vmid),
      });
      expect(getMachine(node)).toMatchObject({
        power: "running",
        config: { cores, memory, nameservers: castle.network.dns },
      });
      expect(await planMachineChange(run, node)).toBeUndefined();
    }
  }
  expect(mostOff).toBe(1);
  expect(powerCuts).not.toHaveBeenCalled();
  expect(await ensure()).toMatchObject({ detail: "no changes" });
  await LOSE_STATE.apply([], 0);
  await proxmox.terraform(castle).destroy();
  expect([...driver.machines.keys()]).toEqual(clones);
  const volumes = proxmox.lab.hypervisor.datacenter?.file.state.volumes ?? [];
  expect(new Set(volumes.map(({ vmid }) => vmid))).toEqual(new Set([...clones, 9999]));
});

it("defers a disruptive change, writes it only while the machine is off, and keeps the options of others", async () => {
  const net0 = `virtio=${first.mac},bridge=vmbr0,firewall=1,mtu=1400`;
  await editMachine(proxmox, first, { net0, tags: "castle-fortress;mine", description: "my notes" });
  editNodes(() => ({ disk: 60 }));
  castle = { ...castle, network: { ...castle.network, vlan: 7 } };
  const { run } = await openRun();
  const node = getNode(run, first.name);
  const { plan, ...receipt } = await ensure();
  expect(receipt).toEqual({ detail: "1 changed, 4 waiting for a restart", incomplete: true });
  expect(plan.updates.slice(0, 2).map(describeChange)).toEqual([
    "tags castle-fortress;mine → castle;castle-fortress;controlplane;mine",
    "net0 tag none → 7, disk size 20G → 60G",
  ]);
  const { connection } = proxmox;
  const update = () =>
    withProxmox(connection, (client) =>
      updateStoppedMachine(client, { castle, node, connection, guestAgent: true }),
    );
  await expect(update()).rejects.toMatchObject({ code: "infra/machine-running" });
  expect(await readOptions(proxmox, node)).toMatchObject({
    net0,
    scsi0: expect.stringContaining("size=20G"),
  });
  await shutDown(node);
  await update();
  expect(getMachine(node)?.power).toBe("stopped");
  expect(await ensure()).toMatchObject({ detail: "1 started, 3 waiting for a restart" });
  expect(await readOptions(proxmox, node)).toMatchObject({
    net0: `${net0},tag=7`,
    scsi0: expect.stringContaining("size=60G"),
    agent: expect.stringContaining("enabled=1"),
    description: "my notes",
  });
});

it("refuses a smaller disk, unless a machine has to come back, and starts none without its secrets", async () => {
  editNodes(() => ({ disk: 20 }));
  const message = "the system disk of fortress-worker-1 cannot shrink from 50G to 20G";
  await expect(ensure()).rejects.toMatchObject({ code: "infra/plan-refused", message });
  await shutDown(first);
  const { run, reports } = await openRun();
  const secrets = Promise.reject(new Error("invalid"));
  secrets.catch(() => undefined);
  await expect(ensureMachines(run, secrets)).rejects.toThrow("invalid");
  expect(getMachine(first)?.power).toBe("stopped");
  expect(await ensureMachines(run, Promise.resolve())).toMatchObject({
    detail: "1 started",
    incomplete: true,
  });
  expect(reports).toContainEqual({ type: "warning", message });
});

it("plans a change although Terraform warns of its configuration", async () => {
  const { connection, directory } = proxmox;
  const options = { connection, directory, program: await locateTerraform(), report: () => undefined };
  const terraform = new Terraform({
    ...options,
    castle: { ...castle, nodes: [first] },
    cliConfig: "/missing.tfrc",
  });
  expect((await terraform.plan()).refusal).toContain("fortress-cp-2");
});
