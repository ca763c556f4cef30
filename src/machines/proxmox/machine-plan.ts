import { isMachine, machineAddress, titleOf } from "../address.ts";
import type { PlanSummary, ResourceChange } from "../plan.ts";
import { findDataDisks } from "./disk-settings.ts";
import { listForeignDevices } from "./foreign-devices.ts";
import { compareMachine, type LiveMachine, readMachine } from "./machine-changes.ts";
import { findConflicts } from "./machine-settings.ts";
import { describeRefusal } from "./plan-summary.ts";
import type { ProxmoxClient } from "./proxmox-client.ts";
import type { MachineSpec } from "./setting.ts";
import type { StateMachine, StateResource } from "./state-file.ts";

/** Adds the differences of existing machines to Terraform's plan, which ignores them. */
export async function addMachineChanges(
  plan: PlanSummary,
  specs: readonly MachineSpec[],
  {
    client,
    state,
    signal,
  }: { client: ProxmoxClient; state: readonly StateResource[]; signal: AbortSignal | undefined },
): Promise<PlanSummary> {
  const created = new Set(plan.creates.map(({ address }) => address));
  const found = await Promise.all(
    specs.map(async (spec) => {
      const address = machineAddress(spec.node.name);
      // Terraform does not know adopted machines.
      const known = spec.node.adopted
        ? spec.node
        : state.find((resource) => resource.address === address)?.machine;
      if (known === undefined || created.has(address)) return [];
      const machine = await readMachine(client, known.vmid, signal);
      return machine === undefined ? [] : [{ spec, machine }];
    }),
  );
  const kept = found.flat().filter(({ spec, machine }) => machine.vmid === spec.node.vmid);
  const renumbered = found.flat().filter((each) => !kept.includes(each));
  const replaces = [...plan.replaces, ...renumbered.map(({ spec, machine }) => planNewId(spec, machine))];
  const updates = kept
    .flatMap(({ spec, machine }) => [
      compareMachine(spec, machine, "immediate"),
      machine.isRunning ? compareMachine(spec, machine, "disruptive") : undefined,
    ])
    .filter((change) => change !== undefined);
  const conflicts = kept.flatMap(({ spec, machine }) => findConflicts(spec.node, machine.next));
  // One machine's disk must not keep another from coming back, for example in the middle of a replacement.
  const isRepair = plan.creates.some(isMachine) || kept.some(({ machine }) => !machine.isRunning);
  const refusal =
    describeRefusal({ ...plan, replaces }) ??
    (isRepair || conflicts.length === 0 ? undefined : conflicts.join("; "));
  return {
    ...plan,
    updates: [...plan.updates, ...updates],
    replaces,
    foreignDevices: kept.flatMap(({ spec, machine }) =>
      listForeignDevices(spec, { ...machine.next, ...machine.current }),
    ),
    notes: kept.flatMap(({ spec, machine }) => listNotes(spec, machine)),
    clean: plan.clean && updates.length === 0 && refusal === undefined,
    ...(refusal === undefined ? { conflicts } : { refusal }),
  };
}

function listNotes({ node }: MachineSpec, { host, vmid, next }: LiveMachine): readonly string[] {
  const { name } = node;
  const moved = `${name} stays on ${host}, although castle.yaml places it on ${node.host}; changes that need that host's hardware are postponed. To move it, migrate VM ${vmid} to ${node.host} in Proxmox; to leave it there, set nodes.overrides.${name}.host: ${host}`;
  const unlisted = [...findDataDisks(next, node)]
    .filter(([position]) => position > node.disks.length)
    .map(
      ([position, slot]) =>
        `${name} keeps data disk ${position}, which is no longer in castle.yaml. To delete it with its data, run on ${host}: qm disk unlink ${vmid} --idlist ${slot} --force`,
    );
  return [...(host === node.host ? [] : [moved]), ...unlisted];
}

function planNewId({ node }: MachineSpec, { vmid, host }: StateMachine): ResourceChange {
  const address = machineAddress(node.name);
  return {
    address,
    title: titleOf(address),
    attributes: ["vm_id"],
    values: [{ name: "VM ID", from: String(vmid), to: String(node.vmid) }],
    restarts: false,
    machine: { name: node.name, vmid, host },
  };
}
