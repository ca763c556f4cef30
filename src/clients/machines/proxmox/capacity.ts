import { z } from "zod";
import { ignoreFailure } from "../../../support/errors/failure.ts";
import type { Castle, CastleNode } from "../../../spec/castle.ts";
import type { PreflightFault } from "../plan.ts";
import type { ProxmoxClient } from "./proxmox-client.ts";
import { NodesResponse } from "./proxmox-responses.ts";
import { MIB } from "../../../support/units.ts";

/** Proxmox accepts any size, and fails only when the machine starts. A lab's machines share the host without limits. */
export async function findSizeFaults(
  client: ProxmoxClient,
  { hypervisor }: Pick<Castle, "hypervisor">,
  nodes: readonly Pick<CastleNode, "name" | "host" | "cores" | "memory">[],
  signal?: AbortSignal,
): Promise<readonly PreflightFault[]> {
  if (hypervisor.kind === "lab" || nodes.length === 0) return [];
  const hosts = await client.get("nodes", NodesResponse, signal);
  return nodes.flatMap(({ name, host, cores, memory }) => {
    const { maxcpu = Infinity, maxmem = Infinity } = hosts.find(({ node }) => node === host) ?? {};
    return [
      cores > maxcpu && { key: "cores", has: `${cores} cores`, limit: maxcpu },
      memory * MIB > maxmem && {
        key: "memory",
        has: `${memory} MiB of memory`,
        limit: Math.floor(maxmem / MIB),
      },
    ]
      .filter((excess) => excess !== false)
      .map(({ key, has, limit }) => ({
        message: `${name} cannot start with ${has}: ${host} has ${limit}`,
        hint: `reduce its ${key} in castle.yaml`,
      }));
  });
}

/** Bytes, for each host that shows them to the token. */
export async function readFreeMemory(
  client: ProxmoxClient,
  signal: AbortSignal,
): Promise<Map<string, number>> {
  const hosts = await client.get("nodes", NodesResponse, signal);
  return new Map(
    hosts.flatMap(({ node, maxmem, mem }) => (maxmem && mem !== undefined ? [[node, maxmem - mem]] : [])),
  );
}

const settingsShape = z.array(
  z.object({ storage: z.string(), type: z.string(), sparse: z.coerce.number().default(0) }),
);

/** The ZFS storages that reserve the full size of each disk. A host's list of storages does not show that. */
export async function listThickPools(
  client: ProxmoxClient,
  signal?: AbortSignal,
): Promise<ReadonlySet<string>> {
  const storages = (await client.get("storage", settingsShape, signal).catch(ignoreFailure)) ?? [];
  return new Set(
    storages.filter(({ type, sparse }) => type === "zfspool" && sparse === 0).map(({ storage }) => storage),
  );
}
