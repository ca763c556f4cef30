import { z } from "zod";
import { ignoreFailure } from "../../errors/failure.ts";
import type { Machine } from "../provider.ts";
import type { ProxmoxClient } from "./proxmox-client.ts";

const resourcesShape = z.array(z.object({ vmid: z.coerce.number(), hastate: z.string().optional() }));
const replicationShape = z.array(z.object({ id: z.string(), guest: z.coerce.number() }));
const backupShape = z.array(z.object({ id: z.string(), vmid: z.coerce.string().default("") }));

/**
 * What Proxmox removes a machine from when it is deleted. A new machine with the same ID is in none of them.
 * @returns a sentence for each machine that is in any
 */
export async function describeDroppedJobs(
  client: ProxmoxClient,
  machines: readonly Pick<Machine, "name" | "vmid">[],
  signal: AbortSignal,
): Promise<readonly string[]> {
  if (machines.length === 0) return [];
  const [resources, replications, backups] = await Promise.all([
    client.get("cluster/resources?type=vm", resourcesShape, signal),
    client.get("cluster/replication", replicationShape, signal).catch(ignoreFailure),
    client.get("cluster/backup", backupShape, signal).catch(ignoreFailure),
  ]);
  return machines.flatMap(({ name, vmid }) => {
    const jobs = [
      ...(resources.some((one) => one.vmid === vmid && one.hastate !== undefined)
        ? ["high availability"]
        : []),
      ...(replications
        ?.filter(({ guest }) => guest === vmid)
        .map(({ id }) => `the replication job ${id}`) ?? [
        "any replication job, which the API token cannot list",
      ]),
      ...(backups
        ?.filter((job) => job.vmid.split(",").includes(String(vmid)))
        .map(({ id }) => `the backup job ${id}`) ?? ["any backup job, which the API token cannot list"]),
    ];
    return jobs.length === 0 ? [] : `Deleting ${name} (VM ${vmid}) removes it from ${jobs.join(", ")}`;
  });
}
