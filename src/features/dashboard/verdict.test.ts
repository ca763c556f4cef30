import { expect, it } from "vitest";
import { fortress } from "../../../test/fixtures/talos/castle.ts";
import { composeDashboard } from "./compose.ts";
import { NO_READINGS, type Readings } from "./readings.ts";
import { apiAddress } from "../../spec/control-planes.ts";
import type { DashboardEvent } from "./documents.ts";
import type { CastleStatus } from "../../cluster/examination/status/documents.ts";

const NOW = new Date("2026-12-21T12:00:40Z");
const SINCE = "2026-12-21T12:00:00.000Z";

function readStatus(changes: Partial<CastleStatus["nodes"][number]> = {}): CastleStatus {
  return {
    castle: fortress.name,
    healthy: Object.keys(changes).length === 0,
    nodes: fortress.nodes.map(({ name, role, pool, address, host }) => ({
      name,
      role,
      pool,
      address,
      host,
      machine: "running",
      talos: "running",
      talosVersion: "v1.14.1",
      etcd: undefined,
      vip: false,
      kubernetes: "ready",
      kubeletVersion: "v1.37.2",
      ...changes,
    })),
    etcd: { voters: [], leader: undefined },
    vip: { address: apiAddress(fortress), holder: undefined },
    kubernetes: "v1.37.2",
  };
}

const machines: Readings["machines"] = {
  value: new Map(fortress.nodes.map(({ name }) => [name, { power: "running" }])),
};
const judge = (readings: Partial<Readings>, events: readonly DashboardEvent[] = []) =>
  composeDashboard(fortress, { ...NO_READINGS, machines, ...readings }, { events, charts: [], now: NOW })
    .verdict;

it("an unreachable API is reported with its start time and the nodes that still run", () => {
  const { kubernetes: _, ...status } = readStatus({ kubernetes: "unknown" });
  const unreachable: DashboardEvent = {
    at: SINCE,
    ongoing: true,
    kind: "finding",
    object: "Kubernetes API",
    text: "does not answer",
    state: "bad",
  };
  expect(judge({ status: { value: { ...status, kubernetes: undefined } } }, [unreachable])).toMatchObject({
    state: "critical",
    text: "The Kubernetes API is not responding",
    since: SINCE,
    consequence: `Talos is running on ${fortress.nodes.length} of ${fortress.nodes.length} nodes`,
  });
});

it("expired credentials are reported with the fix", () => {
  const value = readStatus({ talos: "a certificate has expired, or a clock is wrong" });
  expect(judge({ status: { value } })).toMatchObject({
    text: "Cannot authenticate to the nodes: a certificate has expired, or a clock is wrong",
    fix: expect.stringContaining("castle up"),
  });
});

it("an unreachable hypervisor is only a warning, and an outdated status does not count as healthy", () => {
  const failed = { reason: "https://pve1:8006 does not answer", since: new Date(SINCE) };
  const value = readStatus();
  expect(judge({ machines: { failed }, status: { value } })).toMatchObject({
    state: "warning",
    text: "The nodes respond, but the hypervisor does not",
    since: SINCE,
  });
  expect(judge({ machines: { ...machines, failed }, status: { value, failed } })).toMatchObject({
    state: "unknown",
    text: failed.reason,
  });
});

it("a host in maintenance is a warning, unless another machine is off too", () => {
  const status = { value: { ...readStatus(), maintenance: [{ host: "pve2", nodes: ["fortress-cp-2"] }] } };
  const judgeWithout = (...off: string[]) =>
    judge({
      status,
      machines: {
        value: new Map(
          fortress.nodes.map(({ name }) => [name, { power: off.includes(name) ? "stopped" : "running" }]),
        ),
      },
    });
  expect(judgeWithout("fortress-cp-2")).toEqual({
    state: "warning",
    text: "pve2 is in maintenance (fortress-cp-2)",
    consequence: "one more failure will stop the Kubernetes API",
    fix: "castle maintenance end pve2",
  });
  expect(judgeWithout("fortress-cp-2", "fortress-cp-3")).toMatchObject({
    state: "critical",
    fix: "castle start",
  });
});
