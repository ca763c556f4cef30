import { expect, it } from "vitest";
import {
  changeReport,
  healthyReport,
  memberId,
  preparingEtcd,
} from "../../../test/fixtures/membership-report/healthy.ts";
import { classify } from "../../features/ghosts/classify/classify.ts";
import type { MembershipReport } from "../../features/ghosts/classify/membership-report.ts";
import { assessQuorum } from "../../features/ghosts/classify/quorum.ts";
import { formatGhosts } from "./ghosts.run.ts";

const text = (report: MembershipReport) =>
  formatGhosts({
    report,
    ghosts: classify(report),
    quorum: assessQuorum(report),
    waysOut: [],
    milliseconds: 430,
  });

it("prints only a summary for a healthy cluster", () => {
  expect(text(healthyReport())).toBe("No ghosts (0.4s)\n  etcd: 3 voters, 3 healthy, quorum 2, tolerance 1");
});

it("names a control plane that is not a voter if no ghost explains it", () => {
  const etcd = { state: "Waiting", seconds: 4, healthy: false, logFindings: [] };
  expect(text(changeReport(healthyReport(), { node: { name: "fortress-cp-2", etcd } }))).toContain(
    "No ghosts (0.4s)\n  etcd: 3 voters, 2 healthy, quorum 2, tolerance 0\n  fortress-cp-2 is not a voter yet: etcd is Waiting for 4 s",
  );
});

it("shows the class, name, evidence, effect on quorum and cure of a ghost", () => {
  const seed = changeReport(
    changeReport(healthyReport(), {
      node: { name: "fortress-cp-2", etcd: preparingEtcd(31, "unhealthy-cluster") },
    }),
    { member: { id: memberId(1), name: "old-cp-2" } },
  );
  expect(text(seed)).toBe(
    `✗ G2 old-cp-2: A member with a different name uses the address of a node in castle.yaml
    etcd     voter 2222222222222222, name old-cp-2, peer 192.168.1.212
    spec     192.168.1.212 belongs to fortress-cp-2
    machine  fortress-cp-2: etcd is Preparing for 31 s: it has no data and is waiting to join; unhealthy cluster
  remove 2222222222222222: 3 voters, 2 healthy, quorum 2, tolerance 0 → 2 voters, 2 healthy, quorum 2, tolerance 0
  add fortress-cp-2: 2 voters, 2 healthy, quorum 2, tolerance 0 → 3 voters, 3 healthy, quorum 2, tolerance 1
  → remove member 2222222222222222 from etcd
1 ghost (0.4s)
  etcd: 3 voters, 2 healthy, quorum 2, tolerance 0
Next: castle ghosts --cure`,
  );
});

it("shows a joining node with the age at which it becomes a ghost", () => {
  const joining = changeReport(healthyReport(), {
    node: { name: "fortress-cp-2", etcd: preparingEtcd(12.4) },
  });
  expect(text(joining)).toContain("… fortress-cp-2 is joining, 12 s (counts as a ghost after 60 s, G1:");
  expect(text(joining)).toContain("No ghosts");
});
