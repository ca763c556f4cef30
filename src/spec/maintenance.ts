/** The host of each node that is in maintenance, by the node's name. A physical machine is its own host. */
export type Maintenance = ReadonlyMap<string, string>;

export interface HostInMaintenance {
  readonly host: string;
  readonly nodes: readonly string[];
}

export function groupByHost(maintenance: Maintenance): readonly HostInMaintenance[] {
  return [...new Set(maintenance.values())].toSorted().map((host) => ({
    host,
    nodes: [...maintenance.keys()].filter((node) => maintenance.get(node) === host),
  }));
}

/** For example "pve2 is in maintenance (fortress-cp-2, fortress-worker-2)". */
export function describeMaintenance(hosts: readonly HostInMaintenance[]): string {
  return hosts
    .map(
      ({ host, nodes }) =>
        `${host} is in maintenance${nodes.join() === host ? "" : ` (${nodes.join(", ")})`}`,
    )
    .join("; ");
}

export function adviseEndingMaintenance(hosts: readonly HostInMaintenance[]): string {
  return hosts.map(({ host }) => `castle maintenance end ${host}`).join(", then ");
}
