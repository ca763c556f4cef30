import { hasAdoptedMachine } from "../../../spec/adoption.ts";
import { isMachine, machineAddress, titleOf } from "../address.ts";
import type { PlanSummary, ResourceChange } from "../plan.ts";
import type { OwnershipQuery } from "./ownership.ts";
import { findDataDisks, hasAdoptedDisks } from "./disk-settings.ts";
import { listForeignDevices } from "./foreign-devices.ts";
import { compareMachine, type LiveMachine, readMachine } from "./machine-changes.ts";
import { findConflicts } from "./machine-settings.ts";
import { readDiskSize, readStorage } from "./option-parts.ts";
import { describeRefusal } from "./plan-summary.ts";
import type { MachineSpec } from "./setting.ts";
import type { StateMachine } from "./state-file.ts";
import { DATA_SERIAL } from "./virtual-machine.ts";
import type { Holder } from "./adopted-disks/inventory.ts";

interface PlanContext extends OwnershipQuery {
  readonly holders: readonly Holder[];
}

/** Adds the differences of existing machines to Terraform's plan, which ignores them. */
export async function addMachineChanges(
  plan: PlanSummary,
  specs: readonly MachineSpec[],
  { client, state, holders, signal }: PlanContext,
): Promise<PlanSummary> {
  const created = new Set(plan.creates.map(({ address }) => address));
  const found = await Promise.all(
    specs.map(async (spec) => {
      const address = machineAddress(spec.node.name);
      // Terraform does not know adopted machines.
      const known = hasAdoptedMachine(spec.node)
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
    .flatMap(({ spec, machine }) =>
      compareBoth(
        spec,
        machine,
        holders.find(({ node }) => node === spec.node.name),
      ),
    )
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
    notes: [
      ...kept.flatMap(({ spec, machine }) => listNotes(spec, machine)),
      ...describeUnlisted(holders, specs),
    ],
    clean: plan.clean && updates.length === 0 && refusal === undefined,
    ...(refusal === undefined ? { conflicts } : { refusal }),
  };
}

/** The immediate change and the disruptive one. Disks that a holder has are not missing. */
function compareBoth(spec: MachineSpec, machine: LiveMachine, holder: Holder | undefined) {
  const compared = holder === undefined ? spec : { ...spec, node: { ...spec.node, disks: [] } };
  const immediate = compareMachine(compared, machine, "immediate");
  return [
    holder === undefined ? immediate : addReturn(immediate, holder, machine),
    machine.isRunning ? compareMachine(compared, machine, "disruptive") : undefined,
  ];
}

function addReturn(
  change: ResourceChange | undefined,
  holder: Holder,
  { name, vmid, host }: LiveMachine,
): ResourceChange {
  const address = machineAddress(holder.node);
  return {
    address,
    title: titleOf(address),
    attributes: [...new Set(["disk", ...(change?.attributes ?? [])])].sort(),
    values: [{ name: "data disks", from: `in VM ${holder.vmid}`, to: "attached" }, ...(change?.values ?? [])],
    restarts: false,
    machine: { name, vmid, host },
  };
}

function describeUnlisted(holders: readonly Holder[], specs: readonly MachineSpec[]): readonly string[] {
  return holders
    .filter((holder) => specs.length > 0 && specs.every(({ node }) => node.name !== holder.node))
    .map(
      ({ node, vmid, host }) =>
        `VM ${vmid} keeps the data disks of ${node}, which is no longer in castle.yaml. They stay on ${host} until you add the node again, or remove them in Proxmox`,
    );
}

function listNotes({ node }: MachineSpec, { host, vmid, tags, next }: LiveMachine): readonly string[] {
  const { name } = node;
  const moved = `${name} stays on ${host}, although castle.yaml places it on ${node.host}; changes that need that host's hardware are postponed. To move it, migrate VM ${vmid} to ${node.host} in Proxmox; to leave it there, set nodes.overrides.${name}.host: ${host}`;
  const unlisted = [...findDataDisks(next, node)]
    .filter(([position]) => position > node.disks.length)
    .map(([position, slot]) => {
      const option = next[slot] ?? "";
      if (option.includes(`serial=${DATA_SERIAL}`) || !hasAdoptedDisks(tags))
        return `${name} keeps data disk ${position}, which is no longer in castle.yaml. To delete it with its data, run on ${host}: qm disk unlink ${vmid} --idlist ${slot} --force`;
      const entry = `{ size: ${Math.ceil(readDiskSize(option))}GiB, datastore: ${readStorage(option)} }`;
      return `${name} has a data disk in ${slot} that is not in castle.yaml. castle keeps it, also for the node's next machine. To add it, append ${entry} to the node's disks`;
    });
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

/** Points to a command that drains a node and removes it from etcd and Kubernetes before deleting its machine. */
export function refusalHint({ replaces, destroys }: PlanSummary): string {
  if (destroys.some(isMachine))
    return `put ${namesOf(destroys).join(", ")} back into castle.yaml, then remove it with castle scale`;
  return `set the machine's current values in castle.yaml; or, to recreate it with the new ones, which erases its system disk and those in disks: castle replace ${namesOf(replaces)[0] ?? "NODE"}`;
}

function namesOf(changes: readonly ResourceChange[]): readonly string[] {
  return changes.flatMap(({ machine }) => (machine === undefined ? [] : [machine.name]));
}
