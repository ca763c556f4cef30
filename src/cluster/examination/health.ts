import { groupByHost, type Maintenance } from "../../spec/maintenance.ts";
import { replaceAdvice, suggest, warning } from "./advice.ts";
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
import type { Examination } from "./examination.ts";
import { createDoctorInput } from "./doctor-input.ts";
import { applyRule, type FindingBody, type Rule, toFinding } from "./rule.ts";
import { explainByPower } from "./powered-off.ts";
import type { CheckResult } from "./documents.ts";

/** The rules that `castle health` selects. In startup order, so that causes are listed before their effects. */
const healthRules: readonly Rule[] = [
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

/** A `CheckResult` whose findings still have their commands, which only `castle doctor` shows. */
export interface HealthResult extends Omit<CheckResult, "findings"> {
  readonly findings: readonly FindingBody[];
}

/** Runs all checks on an examination. */
export function judgeHealth(examination: Examination): Health {
  const checks = applyHealthRules(examination).map((result) => ({
    ...result,
    findings: result.findings.map(toFinding),
  }));
  return { healthy: isHealthy(checks), checks };
}

export function isHealthy(results: readonly HealthResult[]): boolean {
  return results.every(({ verdict }) => verdict === "healthy");
}

export function applyHealthRules(examination: Examination): readonly HealthResult[] {
  const { maintenance = new Map<string, string>() } = examination;
  const input = createDoctorInput(examination.objects, examination);
  const results = healthRules.flatMap((rule): HealthResult | [] => {
    const outcome = applyRule(rule, input);
    if (outcome === undefined) return [];
    const { id, explainLimit, describe } = rule;
    const title = [rule.title, describe?.(examination) ?? []].flat().join("; ");
    const note = explainLimit?.(examination);
    const common = { id, title, ...(note === undefined ? {} : { note }) };
    if ("skipped" in outcome) return { ...common, verdict: "healthy", findings: [], ...outcome };
    if ("unknown" in outcome) return { ...common, verdict: "unknown", findings: [], ...outcome };
    const unexpected = outcome.filter(({ object }) => !maintenance.has(object));
    // castle up refuses to run during a maintenance.
    const findings = explainByPower({ id, findings: unexpected }, examination.powers).map((finding) =>
      maintenance.size > 0 && finding.fix === "castle up"
        ? replaceAdvice(finding, suggest("castle start"))
        : finding,
    );
    return { ...common, verdict: findings.length === 0 ? "healthy" : "findings", findings };
  });
  return maintenance.size === 0 ? results : [reportMaintenance(maintenance), ...results];
}

export const MAINTENANCE_CHECK = "maintenance";

/** Replaces the findings about the nodes on these hosts. */
function reportMaintenance(maintenance: Maintenance): HealthResult {
  const findings = groupByHost(maintenance).map(({ host, nodes }) => {
    const message = `it is in maintenance, and the cluster runs without ${nodes.join(", ")}`;
    return warning(host, message, suggest(`castle maintenance end ${host}`));
  });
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
