import type { MachineProblem } from "../../plan.ts";
import type { ProxmoxQuery } from "../proxmox-client.ts";
import { isRefusal } from "../proxmox-failure.ts";
import { readRows } from "./memberships.ts";
import { mayInherit } from "./records.ts";
import { selectBackups } from "./refusals.ts";
import { adviseFreeing, listJobs, NO_COMMON_BASE } from "./replication.ts";

/** The jobs in Proxmox that exist, but do not protect their machines. */
export async function findFailingJobs(query: ProxmoxQuery): Promise<readonly MachineProblem[]> {
  return (await Promise.all([findFailingReplication(query), findSkippedBackups(query)])).flat();
}

async function findFailingReplication(query: ProxmoxQuery): Promise<readonly MachineProblem[]> {
  return (await listJobs(query, query.castle.nodes))
    .filter(({ fields }) => Number(fields["fail_count"]) > 0 && fields["disable"] !== "1")
    .map(({ node: { name: node }, guest, id, target, fields: { error = "" } }) => {
      const volumes = NO_COMMON_BASE.exec(error)?.[1]?.split(",");
      const message = `The replication job ${id} of ${node} fails, so a failover to ${target} would not have its current data: ${error.split("\n")[0]}`;
      const retry = `run on ${guest.host}: pvesr schedule-now ${id}`;
      if (volumes === undefined) return { node, message, hint: `fix the cause, then ${retry}` };
      const caution = `the replicas are those of a deleted machine; but if HA has moved VM ${guest.vmid} away from ${target} since, they have its newer data`;
      return { node, message, hint: [caution, adviseFreeing(target, volumes), `then ${retry}`].join("; ") };
    });
}

/** A job with `node` skips a machine that is on another host now. */
async function findSkippedBackups(query: ProxmoxQuery): Promise<readonly MachineProblem[]> {
  const { castle, client, signal } = query;
  if (!castle.nodes.some((node) => mayInherit(castle, node))) return [];
  const jobs = await readRows(query, "cluster/backup").catch((error: unknown) => {
    // Reading them needs Sys.Audit, which is optional.
    if (isRefusal(error) && error.code === "infra/permission-denied") return [];
    throw error;
  });
  if (!jobs.some((job) => "node" in job)) return [];
  const [hosts, machines] = await Promise.all([client.hosts(signal), client.machines(signal)]);
  return castle.nodes.flatMap(({ name, vmid }) => {
    const { host, pool } = machines.find((one) => one.vmid === vmid) ?? {};
    const selecting = selectBackups(jobs, vmid, pool);
    if (host === undefined || selecting.some(({ node = host }) => node === host)) return [];
    // A job for all guests of another host was never meant for this machine, unless that host is gone.
    return selecting
      .filter((job) => "vmid" in job || !hosts.has(job["node"] ?? ""))
      .map(({ id, node }) => ({
        node: name,
        message: `No job backs up ${name} (VM ${vmid}) on ${host}: the backup job ${id} runs only on ${node}`,
        hint: `to run it on all hosts, run as root on one: pvesh set /cluster/backup/${id} --delete node`,
      }));
  });
}
