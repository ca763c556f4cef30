import { CastleError } from "../../../support/errors/castle-error.ts";
import { ignoreFailure } from "../../../support/errors/failure.ts";
import { Nodes } from "../../../clients/kubernetes/model/core.ts";
import { list } from "../../../clients/kubernetes/model/read.ts";
import type { Machine } from "../../../clients/machines/provider.ts";
import type { Castle, CastleNode } from "../../../spec/castle.ts";
import { controlPlanes } from "../../../spec/control-planes.ts";
import { known } from "../../../spec/known.ts";
import type { CastleRun } from "../castle-run.ts";
import { queryRunningCluster } from "../cluster-access.ts";
import { listMachines } from "../machines.ts";
import { askProviders, unmanagedError } from "../providers.ts";
import { readLedger } from "./ledger.ts";

type Sources = Pick<CastleRun, "castle" | "home" | "infrastructure" | "store" | "signal">;

/**
 * The machines of nodes that castle.yaml no longer lists with their name and VM ID, under the names of these nodes. The
 * cluster's tag alone does not make a machine a node, because a clone has it too.
 */
export async function findUnlistedMachines(run: Sources): Promise<readonly Machine[]> {
  const { castle, home } = run;
  const isListed = (machine: Machine) => castle.nodes.some((node) => isSameMachine(node, machine));
  const tagged = await listMachines(run);
  if (tagged.every(isListed)) return [];
  const [names, { unfinished }, nodes] = await Promise.all([
    askProviders(run, async ({ manager }) => [...((await manager?.readNodeNames(home)) ?? [])]),
    readLedger(home),
    queryRunningCluster(run, (api, until) => list(api, Nodes, { signal: until })),
  ]);
  const unclaimed = new Set([
    ...(nodes ?? []).map(({ metadata }) => metadata.name),
    ...(unfinished?.verb === "scale" ? unfinished.leaving : []),
  ]);
  for (const { name } of tagged.filter(isListed)) unclaimed.delete(name);
  return tagged
    .filter((machine) => !isListed(machine))
    .flatMap((machine) => {
      const name = names.find(([vmid]) => vmid === machine.vmid)?.[1];
      if (name !== undefined) return [{ ...machine, name }];
      return unclaimed.has(machine.name) ? [machine] : [];
    })
    .filter((machine) => !isListed(machine))
    .sort((one, other) => one.vmid - other.vmid);
}

export function isSameMachine(
  one: Pick<Machine, "name" | "vmid">,
  other: Pick<Machine, "name" | "vmid">,
): boolean {
  return one.name === other.name && one.vmid === other.vmid;
}

/**
 * Stops an operation that would mistake one node's machine for another's, or overlook one.
 * @param allowsDeleted accepts machines whose name and VM ID castle.yaml does not use
 * @throws CastleError infra/plan-refused
 */
export async function assertMachinesListed(run: Sources, { allowsDeleted = false } = {}): Promise<void> {
  // The operation itself reports a hypervisor that does not respond.
  const machines = (await findUnlistedMachines(run).catch(ignoreFailure)) ?? [];
  if (machines.every((machine) => allowsDeleted && describeReuse(run.castle, machine) === undefined)) return;
  throw new CastleError("infra/plan-refused", {
    ...explainUnlisted(run.castle, machines),
    details: { machines },
  });
}

export function explainUnlisted(
  castle: Castle,
  machines: readonly Machine[],
): { readonly message: string; readonly hint: string } {
  const names = machines.map(({ name }) => name).join(", ");
  const reuses = machines.flatMap((machine) => describeReuse(castle, machine) ?? []);
  const keepsEtcd = controlPlanes(castle).some((node) =>
    machines.every(({ name, vmid }) => name !== node.name && vmid !== node.vmid),
  );
  const removal = keepsEtcd
    ? `to drain ${names}, delete them with their disks, and create what castle.yaml lists: castle scale --prune`
    : "because no control plane would remain, delete the cluster and its data and recreate it: castle down, then castle up";
  return {
    message: `the change to castle.yaml would destroy ${names}: ${reuses.length === 0 ? "no pool lists them" : `a node cannot change its name, its pool or its position (${reuses.join("; ")})`}`,
    hint: `revert the change; or, ${removal}`,
  };
}

function describeReuse({ nodes }: Castle, { name, vmid }: Machine): string | undefined {
  const moved = nodes.find((node) => node.name === name);
  if (moved !== undefined)
    return `${name} is VM ${vmid} and would be ${moved.metal ? "a physical machine" : `VM ${moved.vmid}`}`;
  const renamed = nodes.find((node) => node.vmid === vmid);
  return renamed && `${name} would become ${renamed.name}`;
}

/** The nodes of the unlisted machines, with only the fields needed to remove them. */
export async function readUnlistedNodes(run: Sources): Promise<readonly CastleNode[]> {
  const { metal: _metal, ...model } = known(run.castle.nodes[0]);
  const readNode = async (machine: Machine): Promise<CastleNode> => {
    const { name, vmid, host, tags } = machine;
    const { manager } = await run.infrastructure.provider();
    if (manager === undefined) throw unmanagedError("delete", machine);
    const address = await manager.readAddress(run, machine);
    const role = tags.includes("controlplane") ? "controlplane" : "worker";
    return { ...model, name, role, vmid, host, address };
  };
  return Promise.all((await findUnlistedMachines(run)).map(readNode));
}
