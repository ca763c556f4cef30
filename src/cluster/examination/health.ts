import { groupByHost, type Maintenance } from "../../spec/maintenance.ts";
import type { Check } from "./check.ts";
import { apidReady } from "./checks/apid-ready.ts";
import { applications } from "./checks/applications.ts";
import { backupAge } from "./checks/backup-age.ts";
import { backupSchedule } from "./checks/backup-schedule.ts";
import { bootFinished } from "./checks/boot-finished.ts";
import { certificates } from "./checks/certificates.ts";
import { clock } from "./checks/clock.ts";
import { dataDisks } from "./checks/data-disks.ts";
import { diagnostics } from "./checks/diagnostics.ts";
import { disk } from "./checks/disk.ts";
import { dns } from "./checks/dns.ts";
import { etcdHealthy } from "./checks/etcd-healthy.ts";
import { etcdMembers } from "./checks/etcd-members.ts";
import { etcdSpace } from "./checks/etcd-space.ts";
import { flux } from "./checks/flux.ts";
import { kubeletHealthy } from "./checks/kubelet-healthy.ts";
import { loadBalancers } from "./checks/load-balancers.ts";
import { memory } from "./checks/memory.ts";
import { nodesReady } from "./checks/nodes-ready.ts";
import { proxmoxJobs } from "./checks/proxmox-jobs.ts";
import { quorumHosts } from "./checks/quorum-hosts.ts";
import { releases } from "./checks/releases.ts";
import { staticPods } from "./checks/static-pods.ts";
import { systemWorkloads } from "./checks/system-workloads.ts";
import { unknownNodes } from "./checks/unknown-nodes.ts";
import { versions } from "./checks/versions.ts";
import { vipHolder } from "./checks/vip-holder.ts";
import { volumeBackups } from "./checks/volume-backups.ts";
import { volumeHolds } from "./checks/volume-holds.ts";
import { workloads } from "./checks/workloads.ts";
import { type Examination, reachableControlPlanes, reachableNodes } from "./examination.ts";
import type { Finding } from "../../manifests/read/finding.ts";
import { explainByPower } from "./powered-off.ts";
import type { CheckResult } from "./documents.ts";

/** In startup order, so that causes are listed before their effects. */
const checks: readonly Check[] = [
  apidReady,
  bootFinished,
  memory,
  disk,
  dataDisks,
  clock,
  diagnostics,
  etcdHealthy,
  etcdMembers,
  etcdSpace,
  quorumHosts,
  vipHolder,
  kubeletHealthy,
  staticPods,
  nodesReady,
  unknownNodes,
  systemWorkloads,
  volumeHolds,
  workloads,
  flux,
  releases,
  dns,
  loadBalancers,
  versions,
  certificates,
  backupSchedule,
  backupAge,
  volumeBackups,
  proxmoxJobs,
  applications,
];

export interface Health {
  /** Nothing was found and nothing is unknown. */
  readonly healthy: boolean;
  readonly checks: readonly CheckResult[];
}

/** Runs all checks on an examination. */
export function judgeHealth(examination: Examination): Health {
  const { maintenance = new Map<string, string>() } = examination;
  const applicable = checks.filter(({ appliesTo }) => appliesTo?.(examination) ?? true);
  const results = applicable.map((check): CheckResult => {
    const { id, requires, explainSkip, explainLimit, describe, judge } = check;
    const title = [check.title, describe?.(examination) ?? []].flat().join("; ");
    const note = explainLimit?.(examination);
    const common = { id, title, ...(note === undefined ? {} : { note }) };
    const skipped = explainSkip?.(examination) ?? false;
    if (skipped !== false) return { ...common, verdict: "healthy", findings: [], skipped };
    const verdict = explainUnreachable(requires, examination) ?? judge(examination);
    if ("unknown" in verdict) {
      return { ...common, verdict: "unknown", findings: [], unknown: verdict.unknown };
    }
    const unexpected = verdict.filter(({ object }) => !maintenance.has(object));
    // castle up refuses to run during a maintenance.
    const findings = explainByPower({ id, findings: unexpected }, examination.powers).map((finding) =>
      maintenance.size > 0 && finding.fix === "castle up" ? { ...finding, fix: "castle start" } : finding,
    );
    return { ...common, verdict: findings.length === 0 ? "healthy" : "findings", findings };
  });
  const all = maintenance.size === 0 ? results : [reportMaintenance(maintenance), ...results];
  return { healthy: all.every(({ verdict }) => verdict === "healthy"), checks: all };
}

export const MAINTENANCE_CHECK = "maintenance";

/** Replaces the findings about the nodes on these hosts. */
function reportMaintenance(maintenance: Maintenance): CheckResult {
  const findings = groupByHost(maintenance).map(
    ({ host, nodes }): Finding => ({
      severity: "warning",
      object: host,
      message: `it is in maintenance, and the cluster runs without ${nodes.join(", ")}`,
      fix: `castle maintenance end ${host}`,
    }),
  );
  return { id: MAINTENANCE_CHECK, title: "No host is in maintenance", verdict: "findings", findings };
}

/** Moves the findings of each application to a result of their own, with the id CHECK/APPLICATION. */
export function splitByApplication(results: readonly CheckResult[]): readonly CheckResult[] {
  return results.flatMap((result) => {
    const names = new Set(result.findings.map(({ application }) => application));
    if (names.size === 0) return [result];
    return Array.from(names, (name) => ({
      ...result,
      id: name === undefined ? result.id : `${result.id}/${name}`,
      findings: result.findings.filter(({ application }) => application === name),
    }));
  });
}

function explainUnreachable(
  asks: Check["requires"],
  examination: Examination,
): { unknown: string } | undefined {
  if (asks === undefined) return undefined;
  const reachable = asks === "nodes" ? reachableNodes(examination) : reachableControlPlanes(examination);
  return reachable.length === 0 ? { unknown: `none of the ${asks} responded` } : undefined;
}
