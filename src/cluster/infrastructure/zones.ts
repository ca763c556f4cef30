import { ignoreFailure } from "../../support/errors/failure.ts";
import { ZONE_LABEL } from "../../spec/node-labels.ts";
import type { CastleRun } from "./castle-run.ts";
import { listMachines } from "./machines.ts";
import type { MachineSources } from "./providers.ts";

/** The hosts that have the nodes' machines now, by node name; undefined: the hypervisor does not respond. */
export async function locateNodes(
  sources: MachineSources,
  onFailure = ignoreFailure,
): Promise<ReadonlyMap<string, string> | undefined> {
  const machines = await listMachines(sources).catch(onFailure);
  if (machines === undefined) return undefined;
  return new Map(
    sources.castle.nodes.flatMap(({ name, vmid }) =>
      machines.filter((one) => one.vmid === vmid).map(({ host }) => [name, host] as const),
    ),
  );
}

/**
 * The run with each node's zone set to the host that has its machine. That differs from the spec after a migration or
 * an edit of the hosts, and CSI drivers attach volumes by zone. A zone that differs from the host in the spec was set
 * by the user and is not changed.
 */
export async function resolveZones(run: CastleRun): Promise<CastleRun> {
  const { castle } = run;
  // The operation itself reports a hypervisor that does not respond.
  const hosts = await locateNodes(run);
  const nodes = castle.nodes.map((node) => {
    const host = hosts?.get(node.name);
    if (host === undefined || node.labels[ZONE_LABEL] !== node.host) return node;
    return { ...node, labels: { ...node.labels, [ZONE_LABEL]: host } };
  });
  return { ...run, castle: { ...castle, nodes } };
}
