import { explainByPower } from "../../cluster/examination/powered-off.ts";
import { toFinding } from "../../cluster/examination/rule.ts";
import type { Castle } from "../../spec/castle.ts";
import { supportEnd } from "../../spec/support.ts";
import type { Readings } from "./readings.ts";
import { isNotCreated, judge } from "./verdict.ts";
import { DAY_MS } from "../../support/units.ts";
import type { DashboardDocument, DashboardNode, UnreachableSource, DashboardSite } from "./documents.ts";
import type { CastleStatus } from "../../cluster/examination/status/documents.ts";

const SOURCES = [
  ["spec", "the configuration"],
  ["machines", "the hypervisor"],
  ["status", "the nodes and Kubernetes"],
  ["health", "the health checks"],
  ["pages", "the sites"],
  ["apps", "the applications"],
  ["runs", "castle's journal"],
  ["metrics", "Prometheus"],
] as const;

/** Builds the page's content from the available readings. Any source may be unavailable. */
export function composeDashboard(
  castle: Castle,
  readings: Readings,
  { events, charts, now }: Pick<DashboardDocument, "events" | "charts"> & { readonly now: Date },
): DashboardDocument {
  const { status, health, runs } = readings;
  const nodes = castle.nodes.map((node) => describeNode(node, readings));
  const checks = health.isOutdated === true ? [] : (health.value?.checks ?? []);
  const powers = new Map(nodes.map(({ name, power }) => [name, power]));
  const findings = checks.flatMap((check) => explainByPower(check, powers)).map(toFinding);
  return {
    castle: castle.name,
    verdict: replaceStatusHint(judge(castle, { nodes, findings, events }, readings), nodes),
    nodes,
    sites: (castle.sites ?? []).map((site) => describeSite(site, readings)),
    apps: readings.apps.value ?? [],
    components:
      status.value?.platform?.components.map(({ name, ready, applying, message }) => ({
        name,
        ready,
        applying,
        message,
      })) ?? [],
    findings,
    backups: health.value?.backups ?? {
      silent: isNotCreated(readings) ? "there is nothing to back up yet" : "not checked yet",
    },
    claims: health.value?.claims,
    support: describeSupport(castle, now),
    runs: runs.value ?? [],
    events,
    charts,
    silent: listUnreachableSources(readings).map((source) => replaceStatusHint(source, nodes)),
  };
}

/** Connection errors suggest `castle status` to see which machines are on. The page shows that, so give the next step. */
function replaceStatusHint<T extends { readonly fix?: string | undefined }>(
  item: T,
  nodes: readonly DashboardNode[],
): T {
  if (!/^[^;]*\bcastle status\b[^;]*$/.test(item.fix ?? "")) return item;
  if (nodes.some(({ power }) => power === "stopped" || power === "missing"))
    return { ...item, fix: "castle up" };
  return nodes.every(({ power }) => power === "running") ? { ...item, fix: "castle doctor" } : item;
}

function listUnreachableSources(readings: Readings): readonly UnreachableSource[] {
  return SOURCES.flatMap(([key, source]) => {
    const { failed } = readings[key];
    // The verdict already reports that the cluster does not exist.
    if (failed === undefined || failed.isNotCreated === true) return [];
    const { reason, since, fix } = failed;
    return [{ source, reason, since: since.toISOString(), fix }];
  });
}

function describeNode(
  { name, role, pool, address, host }: Castle["nodes"][number],
  readings: Readings,
): DashboardNode {
  const { status, powerSince } = readings;
  const power = describePower(name, readings);
  const known = status.value?.nodes.find((one) => one.name === name);
  const isInMaintenance = status.value?.maintenance?.some(({ nodes }) => nodes.includes(name)) === true;
  const place = {
    name,
    role,
    pool,
    address,
    host: known?.host ?? host,
    power,
    ...versionsOf(known),
    ...(isInMaintenance && { maintenance: true }),
  };
  const since = powerSince.get(name);
  if (power === "stopped" || power === "missing") {
    const off = { stage: "off", vip: false, kubernetes: "not-ready" } as const;
    return { ...place, ...off, offSince: since?.toISOString() };
  }
  if (since !== undefined && status.begun !== undefined && status.begun < since) {
    // The node's status predates its restart.
    return { ...place, stage: "booting", vip: false, kubernetes: "not-ready" };
  }
  return {
    ...place,
    silentSince: status.failed?.since.toISOString(),
    stage: known?.talos ?? "unknown",
    ...describeRoles(name, status.value),
    kubernetes: known?.kubernetes ?? "unknown",
    ...describeUsage(name, readings),
  };
}

function describeRoles(
  name: string,
  status: CastleStatus | undefined,
): Pick<DashboardNode, "etcd" | "vip" | "unknown"> {
  const { etcd, vip = false } = status?.nodes.find((node) => node.name === name) ?? {};
  const unknown = (["etcd", "vip"] as const).filter(
    (field) => status?.[field].unknown?.includes(name) === true,
  );
  return { ...(etcd !== undefined && { etcd }), vip, ...(unknown.length > 0 && { unknown }) };
}

function describeUsage(name: string, { machines, health }: Readings) {
  return { load: machines.value?.get(name)?.load, dataDisk: health.value?.dataDisks?.get(name) };
}

function describePower(name: string, { machines, status }: Readings): DashboardNode["power"] {
  const known = machines.failed === undefined ? machines.value?.get(name)?.power : undefined;
  if (known === "unknown") return status.value?.nodes.find((node) => node.name === name)?.machine ?? known;
  return known ?? (isNotCreated({ machines }) ? "missing" : "unknown");
}

function versionsOf(node: CastleStatus["nodes"][number] | undefined) {
  return { talos: node?.talosVersion?.replace(/^v/, ""), kubelet: node?.kubeletVersion?.replace(/^v/, "") };
}

function describeSite(
  { name, host }: NonNullable<Castle["sites"]>[number],
  { status, health, pages }: Readings,
): DashboardSite {
  const known = status.value?.platform?.sites.find((site) => site.name === name);
  const { url, ...page } = pages.value?.get(name)?.page ?? {};
  return {
    name,
    host,
    url: url ?? known?.url ?? `https://${host}/`,
    certificate: known?.certificate ?? "none",
    daysLeft: health.value?.certificates.get(host),
    release: health.value?.releases.get(name),
    ...(pages.value?.has(name) === true ? { page } : {}),
  };
}

function describeSupport({ talos, kubernetes }: Castle, now: Date): DashboardDocument["support"] {
  return (["Talos", "Kubernetes"] as const).map((product) => {
    const { version } = product === "Talos" ? talos : kubernetes;
    const ends = supportEnd(product, version);
    if (ends === undefined) return { product, version };
    return { product, version, ends, daysLeft: Math.ceil((Date.parse(ends) - now.getTime()) / DAY_MS) };
  });
}
