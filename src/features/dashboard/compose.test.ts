import { expect, it } from "vitest";
import { healthyExamination } from "../../../test/fixtures/examination/healthy.ts";
import { listSchemaViolations } from "../../../test/fixtures/schema-violations.ts";
import { judgeHealth } from "../../cluster/examination/health.ts";
import { parseSpec } from "../../spec/parse.ts";
import { composeDashboard } from "./compose.ts";
import { type Failure, type MachineReading, NO_READINGS, type Readings } from "./readings.ts";
import { apiAddress } from "../../spec/control-planes.ts";
import { API_VERSION } from "../../formats/kubernetes-keys.ts";

const parsed = parseSpec("castle: fortress\nhypervisor: lab\n", "castle.yaml");
if ("problems" in parsed) throw new Error("the spec has problems");
const { castle } = parsed;
const NOW = new Date("2026-12-21T12:00:40Z");
const THEN = new Date("2026-12-21T12:00:00Z");

const compose = (readings: Partial<Readings>) =>
  composeDashboard(castle, { ...NO_READINGS, ...readings }, { events: [], charts: [], now: NOW });

function readPower(power: MachineReading["power"], ...off: readonly string[]): Pick<Readings, "machines"> {
  const machines = castle.nodes.map(({ name }): [string, MachineReading] => [
    name,
    { power: off.includes(name) ? power : "running" },
  ]);
  return { machines: { value: new Map(machines) } };
}

function verdictWithout(...off: readonly string[]) {
  return compose({ ...readPower("stopped", ...off), powerSince: new Map(off.map((name) => [name, THEN])) })
    .verdict;
}

it("the verdict names the machines that are off, and the consequence for quorum", () => {
  expect(verdictWithout("fortress-cp-2")).toEqual({
    state: "critical",
    text: "2 of 3 control planes running: fortress-cp-2 is off",
    since: THEN.toISOString(),
    consequence: "one more failure will stop the Kubernetes API",
    fix: "castle up",
  });
  expect(verdictWithout("fortress-cp-2", "fortress-cp-3")).toMatchObject({
    consequence: "etcd has lost quorum, so Kubernetes cannot accept changes",
  });
  expect(verdictWithout("fortress-worker-1")).toMatchObject({
    state: "warning",
    text: "fortress-worker-1 is off",
  });
  expect(verdictWithout(...castle.nodes.map(({ name }) => name))).toMatchObject({
    text: "All 5 machines are off",
  });
});

it("an unreadable source is reported with its reason, its fix and the time of the failure", () => {
  const failed: Failure = { reason: "its lab is not up", fix: "castle lab up fortress", since: THEN };
  const { verdict, silent, nodes } = compose({ machines: { failed } });
  const since = THEN.toISOString();
  expect(verdict).toEqual({ state: "unknown", text: failed.reason, fix: failed.fix });
  expect(silent).toEqual([{ source: "the hypervisor", reason: failed.reason, fix: failed.fix, since }]);
  expect(nodes.map(({ power }) => power)).toEqual(Array(5).fill("unknown"));
});

it("a cluster that has not been created is reported as such, without source errors", () => {
  const everyNode = castle.nodes.map(({ name }) => name);
  const failed: Failure = { reason: "Cluster fortress is not running", since: THEN, isNotCreated: true };
  for (const readings of [{ machines: { failed }, status: { failed } }, readPower("missing", ...everyNode)]) {
    const { verdict, silent, nodes } = compose(readings);
    expect(nodes.map(({ power }) => power)).toEqual(Array(5).fill("missing"));
    expect(verdict).toEqual({ state: "unknown", text: "fortress has not been created", fix: "castle up" });
    expect(silent).toEqual([]);
  }
});

it("a machine that has just started is shown as booting, not with its earlier status", () => {
  const value = {
    castle: castle.name,
    healthy: true,
    nodes: castle.nodes.map((node) => ({
      ...node,
      machine: "running" as const,
      talos: "running",
      talosVersion: "v1.14.1",
      etcd: undefined,
      vip: false,
      kubernetes: "ready" as const,
      kubeletVersion: "v1.37.2",
    })),
    etcd: { voters: [], leader: undefined },
    vip: { address: apiAddress(castle), holder: undefined },
    kubernetes: "v1.37.2",
  };
  const [first] = castle.nodes;
  const powerSince = new Map([[first?.name ?? "", NOW]]);
  const { nodes } = compose({ ...readPower("stopped"), powerSince, status: { value, begun: THEN } });
  expect(nodes.map(({ stage }) => stage)).toEqual(["booting", ...Array(4).fill("running")]);
});

it("the document matches its schema while Flux applies a component and a control plane does not respond", () => {
  const unknown = ["fortress-cp-2"];
  const components = [{ name: "traefik", ready: false, applying: true, message: "Reconciling" }];
  const value = {
    castle: castle.name,
    healthy: false,
    nodes: [],
    etcd: { voters: [], leader: undefined, unknown },
    vip: { address: apiAddress(castle), holder: undefined, unknown },
    kubernetes: "v1.37.2",
    platform: { healthy: true, source: "", components, ingress: {}, sites: [] },
  };
  const castles = [compose({ ...readPower("running"), status: { value } })];
  expect(castles[0]?.nodes[1]?.unknown).toEqual(["etcd", "vip"]);
  const text = JSON.stringify({ apiVersion: API_VERSION, kind: "Dashboard", castles });
  expect(listSchemaViolations(text)).toEqual([]);
});

const WORKER = "fortress-worker-2";

function readUnreachableWorker(): Pick<Readings, "health" | "apps"> {
  const examination = healthyExamination();
  const nodes = examination.nodes.map((one) =>
    one.node.name === WORKER ? { node: one.node, unreachable: "no route to host" } : one,
  );
  const { checks } = judgeHealth({ ...examination, nodes });
  return {
    health: { value: { checks, backups: { silent: "none" }, certificates: new Map(), releases: new Map() } },
    apps: { failed: { reason: "timed out", fix: "castle status shows which machines are on", since: THEN } },
  };
}

it.each([
  ["stopped", "its machine is powered off"],
  ["missing", "its machine does not exist"],
] as const)("all advice about a %s machine is the command that starts it", (power, message) => {
  const document = compose({ ...readPower(power, WORKER), ...readUnreachableWorker() });
  expect(document.findings).toEqual([{ severity: "critical", object: WORKER, message, fix: "castle up" }]);
  expect(document.silent).toMatchObject([{ fix: "castle up" }]);
  expect(JSON.stringify(document)).not.toContain("castle status");
});

it("suggests checking the power only if it is unknown", () => {
  const running = compose({ ...readPower("running"), ...readUnreachableWorker() });
  expect(JSON.stringify(running)).not.toContain("castle status");
  expect(running.findings[0]?.message).toContain("no route to host");
  const { findings, silent } = compose(readUnreachableWorker());
  for (const item of [findings[0], silent[0]]) expect(item?.fix).toContain("castle status");
});
