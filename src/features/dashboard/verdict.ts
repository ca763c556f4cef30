import { majority } from "../../cluster/infrastructure/quorum/quorum-status.ts";
import type { Castle } from "../../spec/castle.ts";
import { controlPlanes } from "../../spec/control-planes.ts";
import type { Finding } from "../../manifests/read/finding.ts";
import { adviseEndingMaintenance, describeMaintenance } from "../../spec/maintenance.ts";
import type { Failure, Readings } from "./readings.ts";
import { findRunning } from "./runs.ts";
import { API_OBJECT } from "./timeline.ts";
import type { DashboardDocument, DashboardNode, DashboardVerdict } from "./documents.ts";

type Known = Pick<DashboardDocument, "nodes" | "findings" | "events">;

/** Summarizes the most important problem and its impact in one sentence. */
export function judge(castle: Castle, known: Known, readings: Readings): DashboardVerdict {
  const { name } = castle;
  const run = findRunning(readings.runs.value);
  if (run !== undefined) {
    return { state: "working", text: `castle ${run.verb} is running`, since: run.started };
  }
  if (isNotCreated(readings))
    return { state: "unknown", text: `${name} has not been created`, fix: "castle up" };
  const off = known.nodes.filter(({ power }) => power === "stopped" || power === "missing");
  const maintenance = readings.status.value?.maintenance ?? [];
  const planned = off.filter((node) => node.maintenance === true);
  // castle up refuses to run during a maintenance.
  if (off.length > planned.length)
    return { ...judgeLoss(castle, off), ...(maintenance.length > 0 && { fix: "castle start" }) };
  if (maintenance.length > 0) {
    const { consequence } = off.length === 0 ? {} : judgeLoss(castle, off);
    const [text, fix] = [describeMaintenance(maintenance), adviseEndingMaintenance(maintenance)];
    return (
      judgeUnreachable(known, { ...readings, machines: {} }) ?? {
        state: "warning",
        text,
        ...(consequence && { consequence }),
        fix,
      }
    );
  }
  return (
    judgeUnreachable(known, readings) ?? judgeFindings(known.findings) ?? judgeStatus(name, known, readings)
  );
}

/** Whether the cluster has no machines, in which case unreachable sources are expected. */
export function isNotCreated({ machines }: Pick<Readings, "machines">): boolean {
  if (machines.failed !== undefined) return machines.failed.isNotCreated === true;
  const found = [...(machines.value?.values() ?? [])];
  return found.length > 0 && found.every(({ power }) => power === "missing");
}

/** Reports what is unreachable although no machine is known to be off. */
function judgeUnreachable(
  { nodes, events }: Known,
  { machines, status }: Readings,
): DashboardVerdict | undefined {
  const answers = status.failed === undefined && status.value !== undefined;
  if (machines.failed !== undefined && !answers) return describeFailure(machines.failed);
  if (status.failed !== undefined) return describeFailure(status.failed);
  if (status.value === undefined) return undefined;
  if (nodes.every(({ stage }) => stage.includes("expired"))) {
    return {
      state: "warning",
      text: `Cannot authenticate to the nodes: ${nodes[0]?.stage}`,
      fix: "castle talosctl -- time shows the nodes' clocks; castle up writes a fresh talosconfig",
    };
  }
  if (status.value.kubernetes === undefined && status.isOutdated !== true) {
    const event = events.find(({ object, ongoing }) => object === API_OBJECT && ongoing === true);
    const running = nodes.filter(({ stage }) => stage === "running").length;
    return {
      state: "critical",
      text: "The Kubernetes API is not responding",
      ...(event === undefined ? {} : { since: event.at }),
      consequence: `Talos is running on ${running} of ${nodes.length} nodes`,
      fix: "castle doctor",
    };
  }
  if (machines.failed === undefined) return undefined;
  const since = machines.failed.since.toISOString();
  return { state: "warning", text: "The nodes respond, but the hypervisor does not", since };
}

function describeFailure({ reason, fix }: Failure): DashboardVerdict {
  return { state: "unknown", text: reason, fix };
}

function judgeFindings(findings: readonly Finding[]): DashboardVerdict | undefined {
  const worst = findings.find(({ severity }) => severity === "critical") ?? findings[0];
  if (worst === undefined) return undefined;
  const more = findings.length === 1 ? "" : `, and ${findings.length - 1} more`;
  return { state: worst.severity, text: `${worst.object}: ${worst.message}${more}` };
}

function judgeStatus(name: string, { nodes }: Known, { status, health }: Readings): DashboardVerdict {
  if (status.value === undefined || status.isOutdated === true) {
    return { state: "unknown", text: `Checking ${name}` };
  }
  if (status.value.healthy && (health.value === undefined || health.isOutdated === true)) {
    return {
      state: "healthy",
      text: `${name} is up`,
      consequence: "health checks are still running",
    };
  }
  if (status.value.healthy) return { state: "healthy", text: `${name} is healthy` };
  const late = nodes.find(({ stage, kubernetes }) => stage !== "running" || kubernetes !== "ready");
  return {
    state: "warning",
    text:
      late === undefined
        ? `${name} does not match its configuration`
        : `${late.name} is not ready (Talos: ${late.stage === "silent" ? "not responding" : late.stage}, Kubernetes: ${late.kubernetes})`,
  };
}

function judgeLoss(castle: Castle, off: readonly DashboardNode[]): DashboardVerdict {
  const planes = controlPlanes(castle).length;
  const lost = off.filter(({ role }) => role === "controlplane").length;
  const names = off.map(({ name }) => name).join(", ");
  const [first] = off.flatMap(({ offSince }) => offSince ?? []).toSorted();
  const since = first === undefined ? {} : { since: first };
  const verb = off.length === 1 ? "is" : "are";
  if (off.length === castle.nodes.length) {
    return { state: "critical", text: `All ${off.length} machines are off`, ...since, fix: "castle up" };
  }
  const spare = planes - lost - majority(planes);
  if (lost === 0) {
    return { state: "warning", text: `${names} ${verb} off`, ...since, fix: "castle up" };
  }
  const votes = `${planes - lost} of ${planes} control planes running`;
  return {
    state: spare > 0 ? "warning" : "critical",
    text: `${votes}: ${names} ${verb} off`,
    ...since,
    consequence: describeMargin(spare),
    fix: "castle up",
  };
}

/** @param spare the running control planes beyond the quorum */
function describeMargin(spare: number): string {
  if (spare < 0) return "etcd has lost quorum, so Kubernetes cannot accept changes";
  if (spare === 0) return "one more failure will stop the Kubernetes API";
  return `the Kubernetes API can tolerate losing ${spare} more`;
}
