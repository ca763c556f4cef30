import { isFailure } from "../../../../support/errors/failure.ts";
import { type Report, runStep } from "../../../../support/journal/step.ts";
import { tryPoll } from "../../../../support/poll.ts";
import { DISK_SLOT } from "../../../../spec/adopted-vm.ts";
import type { CastleNode } from "../../../../spec/castle.ts";
import { isCloudInitDrive } from "../cloud-init.ts";
import { readStorage } from "../option-parts.ts";
import { findOwnMachine, joinTags, parseTags } from "../ownership.ts";
import type { MachineOptions, ProxmoxQuery, Guest } from "../proxmox-client.ts";
import { isRefusal } from "../proxmox-failure.ts";
import { adapt } from "./adapt.ts";
import { PENDING_TAG } from "../../../../formats/proxmox/tags.ts";
import { type Api, readRows } from "./memberships.ts";
import { mayInherit, type Predecessor } from "./records.ts";
import { findMissingPrivileges, type Obstacle, readJoinAccess } from "./refusals.ts";

/*
 * Proxmox deletes a machine's replication jobs with it, but not their replicas. The next machine has volumes of the same
 * names, so its job would fail at every run, and HA would start it from the old data. Only the removal of a job deletes
 * its replicas, and that needs the old machine.
 */

/** Milliseconds. Proxmox removes a job in the background: it looks for work once a minute, and runs one job at a time. */
const REMOVAL_TIMEOUT_MS = 300_000;
/** Matches the error of a job whose replicas are no copies of the machine's disks, with their names. */
export const NO_COMMON_BASE = /No common base snapshot on volume\(s\) (\S+)/;

/** A node, or a machine that castle.yaml no longer lists. */
export type JobOwner = Pick<CastleNode, "name" | "vmid">;

/** The jobs of these nodes' machines, with the results of their last runs. Leaves out hosts that are offline. */
export async function listJobs(query: ProxmoxQuery, nodes: readonly JobOwner[]): Promise<readonly Job[]> {
  const { castle, client, signal } = query;
  if (nodes.length === 0 || !castle.nodes.some((node) => mayInherit(castle, node))) return [];
  const all = await readRows(query, "cluster/replication");
  const replicated = nodes.filter(({ vmid }) => all.some(({ guest }) => guest === String(vmid)));
  if (replicated.length === 0) return [];
  const [hosts, machines] = await Promise.all([client.hosts(signal), client.machines(signal)]);
  const found = [];
  for (const node of replicated) {
    const guest = findOwnMachine(machines, castle, node);
    if (guest === undefined || hosts.get(guest.host) !== "online") continue;
    for (const fields of await readRows(query, `nodes/${guest.host}/replication`))
      if (fields["guest"] === String(node.vmid))
        found.push({ node, guest, id: fields["id"] ?? "", target: fields["target"] ?? "", fields });
  }
  return found;
}

interface Job {
  readonly node: JobOwner;
  readonly guest: Guest;
  readonly id: string;
  readonly target: string;
  readonly fields: Record<string, string>;
}

/** `kept` says why the job cannot be removed, so that its replicas stay. */
type Removal = Job & { readonly kept: string | undefined };

export async function planRemovals(
  query: ProxmoxQuery,
  nodes: readonly JobOwner[],
): Promise<readonly Removal[]> {
  const jobs = await listJobs(query, nodes);
  if (jobs.length === 0) return [];
  const [access, hosts] = await Promise.all([
    readJoinAccess(query, query.connection.pool),
    query.client.hosts(query.signal),
  ]);
  const explain = ({ node, target, fields }: Job) => {
    if (hosts.get(target) !== "online") return `${target} is offline`;
    if ("remove_job" in fields)
      return fields["remove_job"] === "full" ? undefined : "the job is being removed without them";
    if (NO_COMMON_BASE.test(fields["error"] ?? "")) return "they have other data than its disks";
    return findMissingPrivileges(access, `/vms/${node.vmid}`, { kind: "replication", name: target, fields })
      ?.reason;
  };
  return Promise.all(
    jobs.map(async (job) => ({ ...job, kept: explain(job) ?? (await findLastCopy(query, job)) })),
  );
}

/** If the machine's own pool has failed, for example, a replica is all that remains of a disk. */
async function findLastCopy(api: Api, { guest: { host, vmid }, target }: Job): Promise<string | undefined> {
  try {
    const [replicas, own] = await Promise.all([listOnZfs(api, vmid, target), listOnZfs(api, vmid, host)]);
    const lost = replicas.filter((volid) => !own.includes(volid));
    return lost.length === 0 ? undefined : `${host} may have lost ${lost.join(", ")}`;
  } catch (error) {
    if (!isFailure(error) || api.signal?.aborted === true) throw error;
    return `it is unknown whether they are the last copy: ${error.message}`;
  }
}

/** Without the cloud-init drive. A failover leaves it behind, but it is not replicated, and is in no job's way. */
async function listOnZfs({ client, signal }: Api, vmid: number, host: string): Promise<readonly string[]> {
  const storages = (await client.storages(host, signal)).filter(
    ({ type, enabled }) => type === "zfspool" && enabled !== false,
  );
  const volumes = await Promise.all(storages.map(({ storage }) => client.volumes(host, storage, signal)));
  return volumes
    .flat()
    .flatMap((one) => (one.vmid === vmid && !isCloudInitDrive(one.volid) ? one.volid : []));
}

export function describeRemoval({ node: { name, vmid }, target, kept }: Removal): string {
  return kept === undefined
    ? `${name}: its replicas on ${target} are deleted with the machine`
    : `${name}: its replicas stay on ${target}, because ${kept}; there, pvesm list STORAGE --vmid ${vmid} lists them`;
}

/** Removes the jobs of machines that are about to be deleted, and their replicas. The jobs must have been recorded. */
export async function removeJobs(
  query: ProxmoxQuery,
  nodes: readonly JobOwner[],
  report: Report,
): Promise<void> {
  const { client, signal } = query;
  const jobs = (await planRemovals(query, nodes)).filter(({ kept }) => kept === undefined);
  if (jobs.length === 0) return;
  const ids = jobs.map(({ id }) => id);
  await runStep(report, { id: `replicas-${ids.join("-")}`, title: "Replicas deleted" }, async () => {
    const left: Removal[] = [];
    for (const job of jobs.filter(({ fields }) => !("remove_job" in fields))) {
      try {
        // After an interruption, the tag keeps the job in the record, and lets `up` restore it on this machine.
        const tags = parseTags((await client.options(job.guest, "next", signal))["tags"]);
        const form = { tags: joinTags([...tags, `${PENDING_TAG}replication`]) };
        await client.changeMachine(job.guest, { action: "config", form }, signal).catch((error: unknown) => {
          // The preflight requires the tag only for a machine that is to return.
          if (!isRefusal(error) || error.code !== "infra/permission-denied") throw error;
        });
        await client.write("DELETE", `cluster/replication/${job.id}`, undefined, signal);
      } catch (error) {
        if (!isRefusal(error)) throw error;
        left.push({ ...job, kept: error.message });
      }
    }
    const late = await waitForRemovals(
      query,
      jobs.map(({ node }) => node.vmid),
    );
    const kept = `Proxmox did not remove the job within ${REMOVAL_TIMEOUT_MS / 60_000} minutes`;
    left.push(...jobs.filter(({ id }) => late.includes(id)).map((job) => ({ ...job, kept })));
    for (const job of left) report({ type: "warning", message: describeRemoval(job) });
    return {
      detail: jobs.map(({ node, target }) => `${node.name} on ${target}`).join(", "),
      incomplete: left.length > 0,
    };
  });
}

/** @returns the IDs of the machines' jobs that Proxmox has still not removed */
export async function waitForRemovals(api: Api, vmids: readonly number[]): Promise<readonly string[]> {
  const list = async () =>
    (await readRows(api, "cluster/replication"))
      .filter((job) => "remove_job" in job && vmids.includes(Number(job["guest"])))
      .map(({ id = "" }) => id);
  const options = { interval: 1000, timeout: REMOVAL_TIMEOUT_MS, signal: api.signal };
  return (await tryPoll(async () => ((await list()).length === 0 ? [] : undefined), options)) ?? list();
}

/** Why a new machine must not get a job to this host. castle does not delete what it finds: it may be the last copy. */
export async function checkTarget(
  { client, signal }: Api,
  vmid: number,
  target: string,
): Promise<Obstacle | undefined> {
  const state = (await client.hosts(signal)).get(target);
  if (state !== "online") return { reason: `${target} is ${state ?? "no longer in the Proxmox cluster"}` };
  try {
    const names = await listOnZfs({ client, signal }, vmid, target);
    if (names.length === 0) return undefined;
    return { reason: `${target} has replicas of an earlier machine`, remedy: adviseFreeing(target, names) };
  } catch (error) {
    if (!isFailure(error) || signal?.aborted === true) throw error;
    return { reason: `it is unknown whether ${target} has replicas of an earlier machine: ${error.message}` };
  }
}

export function adviseFreeing(host: string, volumes: readonly string[]): string {
  return `if you do not need the data of those replicas, run on ${host}: ${volumes.map((one) => `pvesm free ${one}`).join("; ")}`;
}

/** What would keep a node's next machine from replicating. @param disks its options */
export async function predictObstacle(
  query: ProxmoxQuery,
  {
    node,
    old,
    disks,
  }: { readonly node: CastleNode; readonly old: Predecessor; readonly disks: MachineOptions },
  removals: readonly Removal[],
): Promise<Obstacle | undefined> {
  const jobs = old.memberships.filter(({ kind }) => kind === "replication");
  if (jobs.length === 0) return undefined;
  const used = new Set(
    Object.entries(disks).flatMap(([key, value]) =>
      DISK_SLOT.test(key) && !value.includes("replicate=0") ? readStorage(value) : [],
    ),
  );
  const plain = (await query.client.storages(node.host, query.signal)).find(
    ({ storage, type, shared }) => used.has(storage) && type !== "zfspool" && shared !== true,
  );
  if (plain !== undefined) return { reason: `Proxmox cannot replicate the storage ${plain.storage}` };
  for (const job of jobs) {
    const removal = removals.find((one) => one.node.vmid === node.vmid && one.target === job.name);
    if (removal?.kept !== undefined) return { reason: `the old replicas stay on ${job.name}` };
    const obstacle = removal ? undefined : await checkTarget(query, node.vmid, adapt(job, old, node).name);
    if (obstacle !== undefined) return obstacle;
  }
  return undefined;
}
