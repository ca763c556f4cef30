import { adviseEndingMaintenance, describeMaintenance } from "../../spec/maintenance.ts";
import { createResult } from "../create-result.ts";
import { createClusterCommand } from "../cluster-command.ts";
import { formatWarnings } from "../output.ts";
import { formatTable } from "../table.ts";
import { runsServices } from "../../clients/talos/stage.ts";
import { runStatus } from "../../features/status/run-status.ts";
import type { CastleStatus } from "../../cluster/examination/status/documents.ts";
import type { PlatformStatus } from "../../cluster/platform/documents.ts";

export const showStatus = createClusterCommand(async (context) => {
  const status = await runStatus(context);
  return createResult({
    kind: "CastleStatus",
    data: { ...status },
    text: statusText(status, context.process.stdout.columns || Number(context.env["COLUMNS"]) || undefined),
    exit: status.healthy ? 0 : 3,
  });
});

const HEADER = [
  "NODE",
  "ROLE",
  "POOL",
  "ADDRESS",
  "HOST",
  "MACHINE",
  "TALOS",
  "ETCD",
  "VIP",
  "KUBERNETES",
  "VERSIONS",
];

export function statusText(
  {
    castle,
    healthy,
    maintenance = [],
    nodes,
    etcd,
    vip,
    kubernetes,
    podNetwork,
    platform,
    data,
    warnings = [],
  }: CastleStatus,
  width?: number,
): string {
  const hasPools = nodes.some(({ role, pool }) => role === "worker" && pool !== "workers");
  const rows = nodes.map((node) => [
    node.name,
    node.role === "controlplane" ? "control plane" : "worker",
    ...(hasPools ? [node.pool] : []),
    node.address,
    node.host,
    maintenance.some((host) => host.nodes.includes(node.name))
      ? `${node.machine}, in maintenance`
      : node.machine,
    node.talos === "silent" ? "not responding" : node.talos,
    node.etcd ?? formatAbsent(node.name, etcd.unknown),
    node.vip ? "active" : formatAbsent(node.name, vip.unknown),
    node.kubernetes,
    [node.talosVersion, node.kubeletVersion].filter((version) => version !== undefined).join(" / "),
  ]);
  return [
    maintenance.length === 0
      ? `Cluster ${castle} is ${healthy ? "healthy" : "not healthy"}`
      : `Cluster ${castle}: ${describeMaintenance(maintenance)}. Next: ${adviseEndingMaintenance(maintenance)}`,
    `  etcd: ${describeEtcd({ etcd, nodes })}`,
    `  ${describeVip(vip)}`,
    `  Kubernetes API: ${kubernetes ?? "not responding"}`,
    ...(podNetwork === undefined
      ? []
      : [`  Pod network: ${podNetwork.ready} of ${podNetwork.wanted} agents are ready`]),
    ...(platform === undefined ? [] : platformSummary(platform)),
    ...(data === undefined ? [] : describeData(data)),
    "",
    formatTable([HEADER.filter((title) => hasPools || title !== "POOL"), ...rows], width),
    ...(platform === undefined ? [] : ["", platformTables(platform, width)]),
    ...formatWarnings(warnings),
  ].join("\n");
}

function describeData({ findings, unknown }: NonNullable<CastleStatus["data"]>): readonly string[] {
  if (unknown !== undefined) return [`  Backups: unknown, ${unknown}`];
  return findings.flatMap(({ object, message, fix }) => [
    `  ${object}: ${message}`,
    ...(fix === undefined ? [] : [`    → ${fix}`]),
  ]);
}

function formatAbsent(node: string, unknown: readonly string[] = []): string {
  return unknown.includes(node) ? "unknown" : "-";
}

function describeEtcd({
  etcd: { voters, leader, unknown = [] },
  nodes,
}: Pick<CastleStatus, "etcd" | "nodes">): string {
  const withoutVote = nodes
    .filter(({ role, talos }) => role === "controlplane" && runsServices(talos))
    .map(({ name }) => name)
    .filter((name) => !voters.includes(name));
  const notVoting = withoutVote.filter((name) => !unknown.includes(name));
  const count = `${voters.length} ${voters.length === 1 ? "voter" : "voters"}`;
  const parts =
    unknown.length === 0
      ? [voters.length === 0 ? "not running" : `${count}, leader ${leader ?? "none"}`]
      : [
          voters.length === 0 ? "unknown" : `at least ${count}, leader ${leader ?? "unknown"}`,
          `no response from ${unknown.join(", ")}`,
        ];
  if (notVoting.length > 0) parts.push(`not voting: ${notVoting.join(", ")}`);
  return `${parts.join("; ")}${withoutVote.length === 0 ? "" : " (castle ghosts shows why)"}`;
}

function describeVip({ address, holder, off, unknown }: CastleStatus["vip"]): string {
  if (off) return `No VIP: the API is at ${address}`;
  const otherwise =
    unknown === undefined ? "no node holds it" : `holder unknown; no response from ${unknown.join(", ")}`;
  return `VIP ${address}: ${holder ?? otherwise}`;
}

function platformSummary({
  revision,
  source,
  ingress,
  applications = [],
}: PlatformStatus): readonly string[] {
  const { wanted, address } = ingress;
  const ready = applications.filter(({ state }) => state === "ready").length;
  return [
    `  Flux: ${revision ?? source}`,
    ...((wanted ?? address) === undefined
      ? []
      : [
          `  ingress: ${address ?? "no address"}${address === (wanted ?? address) ? "" : `, expected ${wanted}`}`,
        ]),
    ...(applications.length === 0 ? [] : [`  applications: ${ready} of ${applications.length} ready`]),
  ];
}

function platformTables({ components, sites, applications = [] }: PlatformStatus, width?: number): string {
  const componentRows = components.map(({ name, ready, applying, message }) => [
    name,
    ready ? "ready" : applying ? "applying" : "not ready",
    message,
  ]);
  const siteRows = sites.map(({ name, url, certificate }) => [name, url, certificate]);
  const appRows = applications
    .filter(({ state }) => state !== "ready")
    .map(({ name, state, message = "" }) => [name, state, message.split("\n")[0] ?? ""]);
  return [
    formatTable([["COMPONENT", "STATE", ""], ...componentRows]),
    ...(siteRows.length === 0 ? [] : ["", formatTable([["SITE", "URL", "CERTIFICATE"], ...siteRows], width)]),
    ...(appRows.length === 0
      ? []
      : [
          "",
          formatTable([["APPLICATION", "STATE", ""], ...appRows]),
          "Next: castle doctor, castle app list",
        ]),
  ].join("\n");
}
