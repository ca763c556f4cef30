import { expect, it } from "vitest";
import {
  changeReport,
  healthyReport,
  memberId,
  runningEtcd,
} from "../../../../test/fixtures/membership-report/healthy.ts";
import { assessQuorum } from "./quorum.ts";
import type { MembershipReport, NodeReport } from "./membership-report.ts";
import { findRecoveryOptions } from "./recovery-options.ts";

const BACKUP = "fortress-20260131T060000Z.castle";

/** One control plane is left, and has no leader; the others' machines are in the given state. */
function alone(machine: NodeReport["machine"]): MembershipReport {
  const one = changeReport(healthyReport(), {
    node: { name: "fortress-cp-1", etcd: { ...runningEtcd(memberId(0)), healthy: false } },
  });
  const nodes = one.nodes.map(({ etcd, ...node }) =>
    node.name === "fortress-cp-1" || etcd === undefined
      ? { ...node, ...(etcd === undefined ? {} : { etcd }) }
      : { ...node, machine, answer: "silent" as const },
  );
  return { ...one, nodes, etcd: undefined, kubernetes: undefined };
}

it("offers no recovery options while quorum holds", () => {
  expect(assessQuorum(healthyReport())).toMatchObject({
    state: "holds",
    status: { voters: 3, healthy: 3 },
  });
  expect(findRecoveryOptions(healthyReport(), assessQuorum(healthyReport()), BACKUP)).toEqual([]);
});

it("reports quorum as unknown before etcd exists", () => {
  const nodes = healthyReport().nodes.map(({ name, machine }) => ({
    name,
    machine,
    answer: "maintenance" as const,
  }));
  const unborn = { ...healthyReport(), nodes, etcd: undefined, kubernetes: undefined };
  expect(assessQuorum(unborn)).toEqual({ state: "unknown", status: undefined });
});

it("offers no recovery options during a leader election", () => {
  const crashed = changeReport(healthyReport(), {
    node: { name: "fortress-cp-1", machine: "stopped", answer: "silent" },
  });
  const nodes = crashed.nodes.map(({ etcd, ...node }) =>
    etcd === undefined || node.answer === "silent" ? node : { ...node, etcd: { ...etcd, healthy: false } },
  );
  const electing = { ...crashed, nodes, etcd: undefined };
  const quorum = assessQuorum(electing);
  expect(quorum).toMatchObject({ state: "leaderless", status: { healthy: 2, tolerance: 0 } });
  expect(findRecoveryOptions(electing, quorum, BACKUP)).toEqual([]);
});

it("offers castle start first if powering on machines restores quorum", () => {
  const quorum = assessQuorum(alone("stopped"));
  expect(quorum).toMatchObject({
    state: "lost",
    status: { voters: 3, healthy: 1, quorum: 2, tolerance: -1 },
  });
  expect(findRecoveryOptions(alone("stopped"), quorum, BACKUP).map(({ command }) => command)).toEqual([
    "castle start",
    `castle restore ${BACKUP}`,
    "castle rebuild",
  ]);
  expect(findRecoveryOptions(alone("stopped"), quorum, BACKUP)[0]?.loses).toContain(
    "fortress-cp-2, fortress-cp-3",
  );
});

it("offers restore and rebuild, with what each loses, if machines are missing", () => {
  const ways = findRecoveryOptions(alone("missing"), assessQuorum(alone("missing")), BACKUP);
  expect(ways.map(({ command }) => command)).toEqual([`castle restore ${BACKUP}`, "castle rebuild"]);
  expect(ways.every(({ loses }) => loses !== "")).toBe(true);
});

it("does not offer a restore without a backup", () => {
  const ways = findRecoveryOptions(alone("missing"), assessQuorum(alone("missing")), undefined);
  expect(ways.map(({ command }) => command)).toEqual(["castle rebuild"]);
});

it("suggests checking again before deleting machines that run but do not respond", () => {
  const hung = alone("running");
  expect(findRecoveryOptions(hung, assessQuorum(hung), BACKUP).map(({ command }) => command)).toEqual([
    "castle ghosts",
    `castle down && castle restore ${BACKUP}`,
    "castle down && castle rebuild",
  ]);
});

it("suggests checking the power of physical control planes before anything that loses data", () => {
  const report = alone("unknown");
  expect(findRecoveryOptions(report, assessQuorum(report), BACKUP)[0]?.loses).toMatch(
    /^nothing: .* may only be off/,
  );
});
