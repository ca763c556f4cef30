import { z } from "zod";
import { ignoreFailure } from "../../errors/failure.ts";
import type { Machine } from "../provider.ts";
import { hasAdoptedDisks, listOwnDataDisks } from "./disk-settings.ts";
import type { Guest, MachineOptions, ProxmoxQuery } from "./proxmox-client.ts";

const replicationShape = z.array(z.object({ id: z.string(), guest: z.coerce.number() }));
const backupShape = z.array(
  z.object({ id: z.string(), vmid: z.coerce.string().default(""), pool: z.string().optional() }),
);
const snapshotsShape = z.array(z.object({ name: z.string() }));
const aclShape = z.array(z.object({ path: z.string(), ugid: z.string() }));

type JobsQuery = Pick<ProxmoxQuery, "client" | "signal"> & {
  /** The resource pool of new machines. */
  readonly pool?: string | undefined;
};

/**
 * What Proxmox removes a machine from when it is deleted, and what it deletes with it. A new machine with the same ID has
 * none of that.
 * @returns a sentence for each machine that loses anything
 */
export async function describeDroppedJobs(
  query: JobsQuery,
  machines: readonly Pick<Machine, "name" | "vmid">[],
): Promise<readonly string[]> {
  if (machines.length === 0) return [];
  const { client, signal } = query;
  const [guests, replications, backups, acl] = await Promise.all([
    client.guests(signal),
    client.get("cluster/replication", replicationShape, signal).catch(ignoreFailure),
    client.get("cluster/backup", backupShape, signal).catch(ignoreFailure),
    client.get("access/acl", aclShape, signal).catch(ignoreFailure),
  ]);
  const sentences = machines.map(async ({ name, vmid }) => {
    const guest = guests.find((one) => one.vmid === vmid);
    if (guest === undefined) return [];
    const pool = guest.pool === query.pool ? undefined : guest.pool;
    const jobs = [
      ...(guest.haState === undefined ? [] : ["high availability"]),
      ...(pool === undefined ? [] : [`the resource pool ${pool}`]),
      ...(replications?.filter((job) => job.guest === vmid).map(({ id }) => `the replication job ${id}`) ?? [
        "any replication job, which the API token cannot list",
      ]),
      ...(backups
        ?.filter(
          (job) => job.vmid.split(",").includes(String(vmid)) || (pool !== undefined && job.pool === pool),
        )
        .map(({ id }) => `the backup job ${id}`) ?? ["any backup job, which the API token cannot list"]),
    ];
    const deleted = [
      ...(await listDeletedSettings(query, guest)),
      ...new Set(
        acl
          ?.filter(({ path }) => path === `/vms/${vmid}`)
          .map(({ ugid }) => `the permissions of ${ugid} on it`) ?? [
          "any permissions on it, which the API token cannot list",
        ],
      ),
    ];
    const losses = [
      ...(jobs.length === 0 ? [] : [`removes it from ${jobs.join(", ")}`]),
      ...(deleted.length === 0 ? [] : [`deletes ${deleted.join(", ")}`]),
    ];
    return losses.length === 0 ? [] : `Deleting ${name} (VM ${vmid}) ${losses.join("; it also ")}`;
  });
  return (await Promise.all(sentences)).flat();
}

async function listDeletedSettings(
  { client, signal }: JobsQuery,
  { host, vmid, tags }: Guest,
): Promise<readonly string[]> {
  const path = `nodes/${host}/qemu/${vmid}`;
  const [rules, snapshots, options = {}] = await Promise.all([
    client.get(`${path}/firewall/rules`, z.array(z.unknown()), signal).catch(ignoreFailure),
    listSnapshots({ client, signal }, { host, vmid }).catch(ignoreFailure),
    client.options({ host, vmid }, "next", signal).catch(ignoreFailure),
  ]);
  const disks = hasAdoptedDisks(tags) ? [] : listOwnDataDisks(options, vmid);
  return [
    ...(rules === undefined ? ["any firewall rules, which could not be listed"] : []),
    ...(rules?.length ? [`${rules.length} firewall ${rules.length === 1 ? "rule" : "rules"}`] : []),
    ...(snapshots?.map((name) => `the snapshot ${name}`) ?? ["any snapshots, which could not be listed"]),
    ...listLostDiskParts(options, disks).map((part) => `the setting ${part}`),
  ];
}

/** The settings of these disks that the disks of a new machine do not get, such as "scsi1 backup=0". */
function listLostDiskParts(options: MachineOptions, slots: readonly string[]): readonly string[] {
  return slots.flatMap((slot) =>
    (options[slot] ?? "")
      .split(",")
      .filter((part) => /^(serial=(?!castle-)|wwn=|(backup|replicate)=0$)/.test(part))
      .map((part) => `${slot} ${part}`),
  );
}

export async function listSnapshots(
  { client, signal }: JobsQuery,
  { host, vmid }: Pick<Machine, "host" | "vmid">,
): Promise<readonly string[]> {
  const snapshots = await client.get(`nodes/${host}/qemu/${vmid}/snapshot`, snapshotsShape, signal);
  return snapshots.map(({ name }) => name).filter((name) => name !== "current");
}
