import { describe, expect, it, vi } from "vitest";
import { credentials } from "../../../../test/fixtures/talos/node.ts";
import { CARD, fakePhysicalWorkers } from "../../../../test/fixtures/talos/physical-machine.ts";
import { parse } from "yaml";
import type { CastleNode } from "../../../spec/castle.ts";
import { getAt } from "../../../spec/config-tree.ts";
import { Secret } from "../../../support/secret.ts";
import { joinDocuments } from "../../../clients/talos/config-text.ts";
import { PROXMOX_ENVIRONMENT } from "../../../clients/talos/node-environment.ts";
import { buildPatches } from "../../../clients/talos/patches.ts";
import { keepHardware } from "../../../clients/talos/physical-config.ts";
import type { CastleRun } from "../castle-run.ts";
import { removeNode } from "../../../features/nodes/remove-node.ts";
import { readCastleStatus } from "../../examination/status/status.ts";
import { reset } from "../../../features/reset/reset.ts";
import { configureNode } from "../../up/configure-node.ts";
import { JoinQueue } from "../../up/join-queue.ts";
import { assertSecretsExist } from "../../node/preconditions.ts";
import { restartMachine } from "../../node/restart-machine.ts";
import { withClusterAccess } from "../cluster-access.ts";
import { NodeClients } from "../node-clients.ts";
import { markIfAbsent, omitAbsent } from "./absent-nodes.ts";
import { PhysicalInstaller } from "./installer.ts";
import { keepAddress } from "./keep-address.ts";

const open = fakePhysicalWorkers();

function renderConfig(run: CastleRun, node: CastleNode): Secret {
  return joinDocuments([buildPatches(run.castle, node, PROXMOX_ENVIRONMENT)[0]]);
}

async function withClients<T>(run: CastleRun, work: (clients: NodeClients) => Promise<T>): Promise<T> {
  const clients = new NodeClients(run, credentials("fortress"));
  return work(clients).finally(() => clients.close());
}

function configure(run: CastleRun, node: CastleNode, installer = new PhysicalInstaller(run)) {
  return withClients(run, (clients) => {
    const joinQueue = new JoinQueue(run, clients);
    joinQueue.markEstablished();
    return configureNode({ run, clients, joinQueue, installer }, node, renderConfig(run, node));
  });
}

async function openRunning(change?: Partial<CastleNode>) {
  const opened = await open(change);
  opened.machine.markInstalled();
  await opened.machine.enter("running");
  return opened;
}

describe("the first configuration of a physical machine", () => {
  it("is not sent without agreement to its disk, even if the user agreed to something else", async () => {
    const { run, node, machine } = await open();
    await expect(configure({ ...run, confirm: async () => true }, node)).rejects.toMatchObject({
      code: "lifecycle/needs-yes",
    });
    expect(machine.calls).toEqual([]);
  });

  it("names the selected disk and the card with the address, after one question", async () => {
    const { run, node, machine, reports } = await open({ metal: { disk: { serial: "S64D" } } });
    const confirmErase = vi.fn<(what: string) => Promise<boolean>>(async () => true);
    const installer = new PhysicalInstaller({ ...run, confirmErase });
    await installer.confirmAll();
    expect(await configure(run, node, installer)).toBe("new");
    expect(confirmErase).toHaveBeenCalledOnce();
    expect(parse(machine.config).machine).toMatchObject({
      install: {
        disk: "/dev/disk/by-id/nvme-eui.0025",
        image: expect.stringContaining("/metal-installer/"),
        wipe: false,
      },
      network: { interfaces: [{ deviceSelector: { hardwareAddr: CARD } }] },
    });
    expect(reports.at(-1)).toMatchObject({ id: "install-anvil", detail: "on /dev/nvme0n1" });

    const configs = { wanted: renderConfig(run, node), active: machine.config };
    const kept = await withClients(run, async (clients) =>
      keepHardware(await clients.trusted(node), node, configs, {}),
    );
    expect(kept.reveal()).toBe(machine.config);
  });

  it("is asked for again if the disk has changed since the agreement", async () => {
    const { run, node, machine } = await open();
    const confirmErase = vi.fn<(what: string) => Promise<boolean>>(async (what) => what.includes("Windows"));
    const installer = new PhysicalInstaller({ ...run, confirmErase });
    await installer.confirmAll();
    machine.resources["DiscoveredVolumes"] = { nvme0n1: { name: "ext4", label: "photos" } };
    await expect(configure(run, node, installer)).rejects.toMatchObject({ code: "lifecycle/needs-yes" });
    expect(machine.calls).toEqual([]);
  });

  it("fails at once if the machine returns to maintenance mode", async () => {
    const { run, node, machine, reports } = await open();
    await machine.enter("installing");
    const failure = configure(run, node).catch((error: unknown) => error);
    await expect.poll(() => reports.at(-1)).toMatchObject({ message: "installing" });
    await machine.enter("maintenance");
    expect(await failure).toMatchObject({
      code: "infra/install-failed",
      message: expect.stringContaining("maintenance mode again"),
    });
  });

  it("is refused before new secrets are made if the machine belongs to a cluster", async () => {
    const { run, machine } = await open();
    await machine.enter("foreign");
    await expect(assertSecretsExist(run)).rejects.toMatchObject({
      code: "lifecycle/foreign-node",
      hint: expect.stringContaining("castle adopt"),
    });
  });
});

describe("a physical machine that runs", () => {
  it("restarts through Talos", async () => {
    const { run, node, machine } = await openRunning();
    await withClients(run, (clients) => restartMachine(run, clients, node, { timeout: 0 }));
    expect(machine.calls.map(([name]) => name)).toEqual(["reboot"]);
  });

  it("is wiped instead of deleted, and keeps its address, its boot partitions and its other disks", async () => {
    const { run, node, machine } = await openRunning();
    await withClusterAccess(run, (access) =>
      removeNode(run, access, node, { verb: "replace", node: node.name }),
    );
    const systemPartitionsToWipe = [{ label: "EPHEMERAL" }, { label: "STATE" }];
    expect(machine.calls.at(-1)).toMatchObject(["reset", { reboot: true, systemPartitionsToWipe }]);
    expect(machine.calls[0]).toMatchObject(["meta", { key: 0x0a }]);
    expect(parse(String(getAt(machine.calls[0]?.[1], "value")))).toMatchObject({
      addresses: [{ address: "192.168.1.214/24", linkName: "enp2s0" }],
      routes: [{ gateway: "192.168.1.1", outLinkName: "enp2s0" }],
    });
  });

  it("keeps the network settings that its owner has stored in META", async () => {
    const { run, node, machine } = await openRunning();
    machine.resources["MetaKeys"] = { "0x0a": { value: "addresses: []" } };
    await withClients(run, (clients) => keepAddress(run, clients, node));
    expect(machine.calls).toEqual([]);
  });

  it("is not wiped if its address is on a link whose cards are unknown", async () => {
    const { run, node, machine } = await openRunning();
    machine.resources["LinkStatuses"] = { enp2s0: { hardwareAddr: CARD, kind: "bond" } };
    await expect(reset({ ...run, castle: { ...run.castle, nodes: [node] } })).rejects.toMatchObject({
      code: "infra/plan-refused",
    });
    expect(machine.calls).toEqual([]);
  });

  it("is running in the status, while the power of an unreachable one is unknown", async () => {
    const { run } = await openRunning();
    const { nodes } = await readCastleStatus({
      ...run,
      credentials: credentials("fortress"),
      kubeconfig: undefined,
      now: new Date(),
    });
    expect(nodes.map(({ machine }) => machine)).toEqual(["unknown", "running", "unknown"]);
  });
});

describe("a physical machine that is switched off", () => {
  it("is left out of up, unless it is a control plane or the last node for pods", async () => {
    const { run: original, machine } = await open();
    await machine.enter("off");
    const run = { ...original, timeout: 1, absentNodes: new Set<string>() };
    for (const node of run.castle.nodes)
      await withClients(run, (clients) => markIfAbsent(run, clients, node));
    expect(omitAbsent(run).castle.nodes.map(({ name }) => name)).toEqual(["fortress-cp-1", "fortress-w-2"]);
  });

  it("is removed with a warning that it was not wiped", async () => {
    const { run, node, machine, reports } = await open();
    await machine.enter("off");
    await withClusterAccess(run, (access) =>
      removeNode(run, access, node, { verb: "replace", node: node.name }),
    );
    expect(reports).toContainEqual(
      expect.objectContaining({ type: "warning", message: expect.stringContaining("not wiped") }),
    );
  });
});
