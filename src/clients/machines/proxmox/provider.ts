import { listWithEntries } from "../../../spec/adoption.ts";
import type { Castle, CastleNode } from "../../../spec/castle.ts";
import { hasGuestAgent } from "../../../spec/driver.ts";
import { getLab } from "../../../spec/lab.ts";
import { abortAfter } from "../../../support/abort-after.ts";
import { ignoreFailure } from "../../../support/errors/failure.ts";
import type { MachineManager, ManagedMachines, MachineQuery } from "../provider.ts";
import { readCloudInitAddress } from "./cloud-init.ts";
import type { ProxmoxConnection } from "./connection.ts";
import {
  applyMachines,
  assertReady,
  downloadImages,
  findJobProblems,
  listOwnMachines,
  planMachines,
  removeMachines,
  trySuccessors,
} from "./create-machines.ts";
import { discoverHosts } from "./discover-hosts.ts";
import { findExtraDisks } from "./foreign-devices.ts";
import {
  listMarks,
  listReplaced,
  listTagged,
  releaseMachines,
  restoreMarks,
  tagAdopted,
} from "./handover.ts";
import { describeDifferences } from "./inheritance/compare.ts";
import { recordMachines } from "./inheritance/records.ts";
import { describeLostDisks } from "./lost-disks.ts";
import { removeJobs } from "./inheritance/replication.ts";
import { compareMachine, readMachine } from "./machine-changes.ts";
import { assertDeletable, assertPowerPrivileges, assertTaggable, assertWipeable } from "./machine-guards.ts";
import { findMachine, machinePower, powerOn, shutDown } from "./machine-power.ts";
import { assertRestartable, assertStartable, resetMachine, restartMachine } from "./machine-restart.ts";
import { findConflicts } from "./machine-settings.ts";
import { waitForPendingStops } from "./pending-stops.ts";
import { assertActionsAllowed } from "./planned-privileges.ts";
import { createPoolLock } from "./pool-lock.ts";
import { assertNoFaults, assertPrivileges } from "./preflight.ts";
import { ProxmoxClient, type ProxmoxQuery } from "./proxmox-client.ts";
import { assertQuorum } from "./quorum.ts";
import { readFreeMemory } from "./capacity.ts";
import { listResources } from "./list-resources.ts";
import { render } from "./render.ts";
import type { MachineSpec } from "./setting.ts";
import { readState } from "./state-file.ts";
import { deleteDisks } from "./storage/changes.ts";
import { detachCsiDisks } from "./storage/csi.ts";
import { assertDataDisksReady, assertDisksOutliveMachines, ensureDataDisks } from "./storage/data-disks.ts";
import { readDiskInventory } from "./storage/inventory.ts";
import { listMaintenance, setMaintenance } from "./maintenance-tags.ts";
import { createPoolNote } from "./pool-note.ts";
import { findKeepFaults } from "./adopted-disks/faults.ts";
import { listAdoptedDisks } from "./adopted-disks/inventory.ts";
import { deleteHeldDisks, keepDisks } from "./adopted-disks/transfer.ts";

const DISCOVERY_TIMEOUT_MS = 5_000;

/** Virtual machines behind a Proxmox API, on real hosts or in a lab. @throws CastleError infra/token-missing */
export function createProxmoxProvider(connection: ProxmoxConnection): ManagedMachines {
  // It is never closed: idle connections end by themselves, and do not keep the process alive.
  const client = new ProxmoxClient(connection);
  const connect: Connect = (query) => ({ ...query, connection, client });
  let discovery: Promise<void> | undefined;
  // Best effort: after a failure, the hosts that are already recorded stay.
  const discover = ({ signal }: MachineQuery) =>
    (discovery ??= discoverHosts(client, connection, abortAfter(signal, DISCOVERY_TIMEOUT_MS)).catch(
      () => undefined,
    ));
  return {
    location: connection.hosts.join(", "),
    list: async (query) => (await Promise.all([listTagged(connect(query)), discover(query)]))[0],
    readPower: (machine, signal) => machinePower(client, machine, signal),
    readUsage: async ({ vmid }, signal) => {
      const machine = await findMachine(client, vmid, signal);
      const found = machine && (await client.load(machine.host, vmid, signal));
      if (found === undefined) return { power: "missing" };
      const { status: power, cpu: processors, mem: memory, maxmem: totalMemory } = found;
      return { power, load: { processors, memory, totalMemory } };
    },
    describe: async ({ signal }) => {
      const [version, hosts] = await Promise.all([client.version(signal), client.hosts(signal)]);
      const online = connection.hosts.filter((host) => hosts.get(host) === "online");
      const lists = await Promise.all(online.map((host) => client.storages(host, signal).catch(() => [])));
      const storageTypes = new Map(lists.flat().map(({ storage, type }) => [storage, type]));
      return {
        version,
        hosts: [...hosts.keys()],
        storageTypes,
        freeMemory: await readFreeMemory(client, signal),
      };
    },
    listResources: (query) => listResources(connect(query)),
    createLock: (query) => createPoolLock(query.castle.name, connect(query)),
    createNote: (query) => createPoolNote(connect(query)),
    power: {
      assertAccess: (query) => assertPowerPrivileges(connect(query)),
      waitUntilSettled: async (run, timeout) => {
        await assertQuorum(client, run.signal);
        await waitForPendingStops(connect(run), timeout);
      },
      on: (node, signal) => powerOn(client, node, signal),
      off: (node, options) => shutDown(client, node, options),
      listMaintenance: (query) => listMaintenance(connect(query)),
      setMaintenance: (query, node, isOn) => setMaintenance(connect(query), node, isOn),
    },
    manager: createManager(connection, client, connect),
    disks: {
      list: async (query) => (await readDiskInventory(connect(query))).disks,
      remove: (query, nodes) => deleteDisks(connect(query), nodes),
      assertOutliveMachines: (query) => assertDisksOutliveMachines(connect(query)),
      listAdopted: (query) => listAdoptedDisks(connect(query)),
      describeLost: (query, replaced) => describeLostDisks(connect(query), replaced),
      assertKeepable: async (query, nodes) => assertNoFaults(await findKeepFaults(connect(query), nodes)),
      keepAdopted: async (query, nodes, report) => {
        // While the machines still have their disks.
        await recordMachines(connect(query), listWithEntries({ nodes }), report);
        await removeJobs(connect(query), listWithEntries({ nodes }), report);
        await keepDisks(connect(query), nodes, report);
      },
      removeAdopted: (query) => deleteHeldDisks(connect(query)),
      listExtra: (query, nodes, report) => findExtraDisks(connect(query), nodes, report),
      detachCsi: (query, report) => detachCsiDisks(connect(query), report),
    },
  };
}

type Connect = <Query extends MachineQuery>(
  query: Query,
) => Query & Pick<ProxmoxQuery, "connection" | "client">;

function createManager(
  connection: ProxmoxConnection,
  client: ProxmoxClient,
  connect: Connect,
): MachineManager {
  const specify = (castle: Castle, node: CastleNode, guestAgent = hasGuestAgent(node)): MachineSpec => ({
    castle,
    node,
    connection,
    guestAgent,
  });
  // A restore restarts all machines at once, and each would create the same missing disks.
  let diskCreation = Promise.resolve();
  return {
    assertStartable: (query, stopped) => assertStartable(connect(query), stopped),
    assertAccess: async ({ castle, signal }) => {
      // A lab creates its token itself.
      if (getLab(castle) === undefined) await assertPrivileges(castle, connection, { client, signal });
    },
    assertAllowed: async (query, actions) => {
      const { castle, signal } = query;
      if (getLab(castle) !== undefined) return;
      await assertActionsAllowed(connect(query), actions);
      // A restart also writes the pending settings.
      for (const node of actions.restarted) {
        const machine = await readMachine(client, node.vmid, signal).catch(ignoreFailure);
        if (machine && compareMachine(specify(castle, node), machine, "disruptive"))
          return assertPrivileges(castle, connection, { client, signal });
      }
    },
    assertReady: (run, leaving) => assertReady(connect(run), leaving),
    tryCreation: (run, nodes) => trySuccessors(connect(run), nodes),
    assertDeletable: (query, machines, isFinal) => assertDeletable(connect(query), machines, isFinal),
    assertWipeable: (query, nodes) => assertWipeable(connect(query), nodes),
    findConflicts: async ({ castle, signal }) => {
      const conflicts = [];
      for (const node of castle.nodes) {
        const machine = await readMachine(client, node.vmid, signal);
        if (machine !== undefined) conflicts.push(...findConflicts(node, machine.next));
      }
      return conflicts;
    },
    plan: (run) => planMachines(connect(run)),
    apply: (run, hooks) => applyMachines(connect(run), hooks),
    updateImage: (run) => downloadImages(connect(run)),
    planChange: async ({ castle, signal }, node, { guestAgent }) => {
      const machine = await readMachine(client, node.vmid, signal);
      return machine && compareMachine(specify(castle, node, guestAgent), machine, "disruptive");
    },
    assertRestartable: async (query, node) => {
      await assertRestartable(client, specify(query.castle, node), query.signal);
      await assertDataDisksReady(connect(query));
    },
    restart: (run, node, { guestAgent, ...options }) =>
      restartMachine(client, specify(run.castle, node, guestAgent), {
        ...options,
        // An upgrade restarts machines without `apply`.
        prepare: () =>
          (diskCreation = diskCreation
            .catch(() => undefined)
            .then(() => ensureDataDisks(connect(run), run.report))),
        warn: (message) => run.report({ type: "warning", message }),
      }),
    reset: ({ castle, signal }, node) => resetMachine(client, { castle, node, connection }, signal),
    listOwn: (query, home) => listOwnMachines(connect(query), home),
    listReplaced: (query) => listReplaced(connect(query)),
    describeDifferences: (query, nodes, leaving) => describeDifferences(connect(query), nodes, leaving),
    findProblems: (query) => findJobProblems(connect(query)),
    record: async (query, report) => void (await recordMachines(connect(query), query.castle.nodes, report)),
    adopt: (query, nodes) => tagAdopted(connect(query), nodes),
    assertTaggable: (query) => assertTaggable(connect(query)),
    listMarks: (query) => listMarks(connect(query)),
    restoreMarks: (query, marks) => restoreMarks(connect(query), marks),
    release: (query, home) => releaseMachines(connect(query), home),
    readNodeNames: async (home) => {
      const names = new Map<number, string>();
      for (const { address, machine } of await readState(home.terraform)) {
        const name = /\._?(?!taken-)(.+)$/.exec(address)?.[1];
        if (machine !== undefined && name !== undefined) names.set(machine.vmid, name);
      }
      return names;
    },
    readAddress: async ({ signal }, machine) =>
      readCloudInitAddress(machine, await client.options(machine, "current", signal)),
    remove: (run, step, nodes, isFinal) => removeMachines(connect(run), step, nodes, isFinal),
    render: (castle) => {
      const files = new Map([["main.tf.json", render(castle, connection)]]);
      return connection.trust.kind === "certificate"
        ? files.set("endpoint.pem", connection.trust.pem)
        : files;
    },
  };
}
