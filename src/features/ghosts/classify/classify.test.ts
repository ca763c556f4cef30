import { describe, expect, it } from "vitest";
import {
  changeReport,
  healthyReport,
  memberId,
  preparingEtcd,
  runningEtcd,
} from "../../../../test/fixtures/membership-report/healthy.ts";
import {
  ZOMBIES,
  zombies,
  zombiesEverywhere,
} from "../../../../test/fixtures/membership-report/zombies-etcd-20967.ts";
import { classify, countVotingMembers } from "./classify.ts";
import type { MembershipReport } from "./membership-report.ts";

const verdicts = (membership: MembershipReport) =>
  classify(membership).map(({ class: name, subject, state }) => `${name} ${subject} ${state.kind}`);

const unreachableNode = (name: string) =>
  changeReport(healthyReport(), { node: { name, machine: "stopped", answer: "silent" } });

/** fortress-cp-2's machine is gone, and a new machine at its address is trying to join. */
function joiner(...words: Parameters<typeof preparingEtcd>): MembershipReport {
  return changeReport(healthyReport(), { node: { name: "fortress-cp-2", etcd: preparingEtcd(...words) } });
}

/** The machine of old-cp-2 was replaced by fortress-cp-2 on the same address. */
function seed(): MembershipReport {
  return changeReport(joiner(5, "unhealthy-cluster"), { member: { id: memberId(1), name: "old-cp-2" } });
}

function withoutThird(membership: MembershipReport): MembershipReport {
  return {
    ...membership,
    etcd: membership.etcd && {
      ...membership.etcd,
      members: membership.etcd.members.filter(({ id }) => id !== memberId(2)),
    },
  };
}

/** A learner on fortress-cp-2's address that never started. */
function learner(seconds: number | undefined): MembershipReport {
  const { etcd, ...rest } = joiner(3, "too-many-learners");
  const members = (etcd?.members ?? []).filter(({ id }) => id !== memberId(1));
  const unstarted = { id: "a".repeat(16), name: "", peers: ["192.168.1.212"], learner: true, seconds };
  return { ...rest, etcd: { agreed: true, contradictions: [], members: [...members, unstarted] } };
}

describe("no ghost is reported", () => {
  it("in a healthy cluster", () => expect(verdicts(healthyReport())).toEqual([]));

  it("while a control plane is powered off", () => {
    const { etcd: _, ...off } = { ...unreachableNode("fortress-cp-2").nodes[1] };
    const membership = unreachableNode("fortress-cp-2");
    expect(off.answer).toBe("silent");
    expect(verdicts({ ...membership, kubernetes: undefined })).toEqual([]);
  });

  it("while no node reports etcd", () =>
    expect(verdicts({ ...healthyReport(), etcd: undefined })).toEqual([]));

  it("while a node is still in maintenance", () => {
    const { nodes, ...rest } = healthyReport();
    const fresh = nodes.map(({ name, machine }) => ({ name, machine, answer: "maintenance" as const }));
    expect(
      verdicts({ ...rest, nodes: fresh, etcd: undefined, discovery: [], kubernetes: undefined }),
    ).toEqual([]);
  });

  it.each(["Starting", "Waiting", "Preparing"])("while a node restarts with its data: %s", (state) => {
    const restarting = { state, seconds: 1, healthy: false, logFindings: [] };
    expect(
      verdicts(changeReport(healthyReport(), { node: { name: "fortress-cp-2", etcd: restarting } })),
    ).toEqual([]);
  });

  it("for a Ready Node that is not in the spec", () => {
    const { kubernetes, ...rest } = healthyReport();
    const guest = { name: "guest", address: "192.168.1.219", ready: true };
    expect(verdicts({ ...rest, kubernetes: [...(kubernetes ?? []), guest] })).toEqual([]);
  });

  it("where no node trusts castle's own credentials", () => {
    const { nodes, ...rest } = healthyReport();
    const strangers = nodes.map(({ name, machine }) => ({ name, machine, answer: "foreign" as const }));
    expect(verdicts({ ...rest, nodes: strangers, etcd: undefined, discovery: undefined })).toEqual([]);
  });

  it("as G7 for the discovery entry of a node with a different hostname", () => {
    const { discovery, ...rest } = changeReport(healthyReport(), {
      node: { name: "fortress-cp-2", hostname: "new-cp-2" },
    });
    const renamed = { name: "new-cp-2", addresses: ["192.168.1.212"], role: "controlplane" as const };
    expect(
      verdicts({ ...rest, discovery: [...(discovery ?? []), renamed] }).filter((one) => one.startsWith("G7")),
    ).toEqual([]);
  });

  it("for a running member that logs errors about another cluster", () => {
    const etcd = { ...runningEtcd(memberId(1)), healthy: false, logFindings: ["other-cluster"] as const };
    expect(verdicts(changeReport(healthyReport(), { node: { name: "fortress-cp-2", etcd } }))).toEqual([]);
  });

  it("while the first control plane is the only member and the others wait to join", () => {
    const { etcd, ...rest } = joiner(12, "unhealthy-cluster");
    const alone = etcd && { ...etcd, members: etcd.members.slice(0, 1) };
    expect(verdicts({ ...rest, etcd: alone })).toEqual([]);
  });
});

describe("G1: same name, empty disk", () => {
  it("is joining at first", () => expect(verdicts(joiner(12))).toEqual(["G1 fortress-cp-2 joining"]));
  it("is a ghost after 60 s", () => expect(verdicts(joiner(61))).toEqual(["G1 fortress-cp-2 ghost"]));
});

describe("G2: other name, same peer URL", () => {
  it("is reported as a curable ghost immediately", () => {
    const [ghost] = classify(seed());
    expect(ghost).toMatchObject({
      class: "G2",
      subject: "old-cp-2",
      state: { kind: "ghost" },
      curable: true,
      cures: [{ kind: "remove-member", member: memberId(1) }],
    });
    expect(ghost?.quorum[0]).toMatchObject({
      before: { voters: 3, healthy: 2, tolerance: 0 },
      after: { voters: 2, healthy: 2, tolerance: 0 },
      verdict: "safe",
    });
    expect(ghost?.evidence.map(({ fact }) => fact)).toEqual([
      "voter 2222222222222222, name old-cp-2, peer 192.168.1.212",
      "192.168.1.212 belongs to fortress-cp-2",
      "fortress-cp-2: etcd is Preparing for 5 s: it has no data and is waiting to join; unhealthy cluster",
    ]);
  });

  it("is detected by the hostname of the joining node, not by its name in the spec", () => {
    const renamed = changeReport(joiner(5, "peer-exists"), {
      node: { name: "fortress-cp-2", hostname: "new-cp-2" },
    });
    expect(verdicts(renamed)).toEqual(["G2 fortress-cp-2 ghost"]);
    expect(classify(renamed)[0]?.evidence[1]?.fact).toBe(
      "192.168.1.212 belongs to fortress-cp-2, whose hostname is new-cp-2",
    );
  });

  it("is not a ghost if the node runs that member under a different hostname", () => {
    const renamed = changeReport(healthyReport(), {
      member: { id: memberId(1), name: "new-cp-2" },
      node: { name: "fortress-cp-2", hostname: "new-cp-2" },
    });
    expect(verdicts(renamed)).toEqual([]);
  });

  it("is removed so that the waiting node can be added", () => {
    const [ghost] = classify(seed());
    expect(ghost?.quorum.map(({ step }) => step)).toEqual([
      { kind: "remove", member: memberId(1) },
      { kind: "add", member: "fortress-cp-2" },
    ]);
    expect(ghost?.quorum.at(-1)?.after).toMatchObject({ voters: 3, healthy: 3, tolerance: 1 });
  });

  it.each([
    [12, "joining"],
    [31, "ghost"],
  ])("is detected for a manually added voter that never started, at an age of %i s", (seconds, state) => {
    const unstarted = { id: memberId(1), name: "", seconds };
    expect(verdicts(changeReport(joiner(5, "peer-exists"), { member: unstarted }))).toEqual([
      `G2 ${memberId(1)} ${state}`,
    ]);
  });

  it("is not curable once quorum is lost", () => {
    const lost = changeReport(seed(), {
      node: {
        name: "fortress-cp-3",
        answer: "silent",
        etcd: { ...runningEtcd(memberId(2)), healthy: false },
      },
    });
    expect(classify(lost)[0]).toMatchObject({ class: "G2", curable: false });
  });
});

describe("G3: other name, other address", () => {
  it("is reported as curable when the three other members are healthy", () => {
    const old = {
      id: "f".repeat(16),
      name: "old-cp",
      peers: ["192.168.1.221"],
      learner: false,
      seconds: 9000,
    };
    const [ghost] = classify(changeReport(healthyReport(), { newMember: old }));
    expect(ghost).toMatchObject({ class: "G3", subject: "old-cp", curable: true });
    expect(ghost?.quorum[0]?.before).toMatchObject({ voters: 4, healthy: 3, tolerance: 0 });
    expect(ghost?.quorum[0]?.after).toMatchObject({ voters: 3, healthy: 3, tolerance: 1 });
  });
});

describe("G3: an unknown member that", () => {
  const stranger = { id: "f".repeat(16), peers: ["192.168.1.221"], learner: false, seconds: 9000 };

  it("never started is reported by its id", () => {
    const membership = changeReport(healthyReport(), { newMember: { ...stranger, name: "" } });
    expect(verdicts(membership)).toEqual([`G3 ${stranger.id} ghost`]);
  });

  it("is healthy is not removed if quorum needs its vote", () => {
    const living = changeReport(healthyReport(), {
      newMember: { ...stranger, name: "old-cp", healthy: true },
    });
    const halved = ["fortress-cp-2"].reduce(
      (membership, name) =>
        changeReport(membership, {
          node: { name, answer: "silent", etcd: { ...runningEtcd("x"), healthy: false } },
        }),
      living,
    );
    const [ghost] = classify(withoutThird(halved));
    expect(ghost).toMatchObject({ class: "G3", curable: false });
    expect(ghost?.quorum[0]).toMatchObject({
      before: { voters: 3, healthy: 2, quorum: 2 },
      after: { voters: 2, healthy: 1, quorum: 2, tolerance: -1 },
      verdict: "refused",
    });
  });
});

describe("G4: a learner that never started", () => {
  it("is joining at first", () => expect(verdicts(learner(20))).toEqual(["G4 fortress-cp-2 joining"]));
  it("is a ghost after 30 s", () => expect(verdicts(learner(31))).toEqual(["G4 fortress-cp-2 ghost"]));
  it("takes its age from the node where no log shows when it was added", () =>
    expect(verdicts(learner(undefined))).toEqual(["G4 fortress-cp-2 joining"]));
});

describe("G5: the data of a removed member", () => {
  it("is detected when the node logs its removal and the member list omits it", () => {
    const { etcd, ...rest } = changeReport(healthyReport(), {
      node: {
        name: "fortress-cp-3",
        etcd: { state: "Failed", seconds: 2, healthy: false, logFindings: ["removed"] },
      },
    });
    const members = (etcd?.members ?? []).slice(0, 2);
    const [ghost] = classify({ ...rest, etcd: { agreed: true, contradictions: [], members } });
    expect(ghost).toMatchObject({
      class: "G5",
      subject: "fortress-cp-3",
      curable: true,
      cures: [{ kind: "wipe-etcd", node: "fortress-cp-3" }],
    });
  });
});

describe("G5: an old disk in a node that has since rejoined", () => {
  it("is detected between two crashes, and the cure also removes the node's newer member", () => {
    const etcd = { ...runningEtcd("a".repeat(16)), healthy: false, logFindings: ["removed"] as const };
    const [ghost] = classify(changeReport(healthyReport(), { node: { name: "fortress-cp-3", etcd } }));
    expect(ghost).toMatchObject({
      class: "G5",
      curable: true,
      cures: [
        { kind: "remove-member", member: memberId(2) },
        { kind: "wipe-etcd", node: "fortress-cp-3" },
      ],
    });
    expect(ghost?.quorum.at(-1)?.after).toMatchObject({ voters: 3, healthy: 3 });
  });
});

describe("G7: discovery or Kubernetes only", () => {
  it("a Node that exists only in Kubernetes is cured by deleting it", () => {
    const { kubernetes, ...rest } = healthyReport();
    const old = { name: "old-worker", address: "192.168.1.219", ready: false };
    expect(classify({ ...rest, kubernetes: [...(kubernetes ?? []), old] })[0]).toMatchObject({
      class: "G7",
      subject: "old-worker",
      cures: [{ kind: "delete-node", node: "old-worker" }],
    });
  });

  it("an affiliate that is not renewed is cured by letting it expire", () => {
    const { discovery, ...rest } = healthyReport();
    const old = { name: "old-cp", addresses: ["192.168.1.221"], role: "controlplane" as const };
    expect(classify({ ...rest, discovery: [...(discovery ?? []), old] })[0]).toMatchObject({
      class: "G7",
      cures: [{ kind: "expire", node: "old-cp" }],
    });
  });

  it("a stale Node that is also an etcd member is reported only as G3", () => {
    const { kubernetes, ...rest } = healthyReport();
    const old = {
      id: "f".repeat(16),
      name: "old-cp",
      peers: ["192.168.1.221"],
      learner: false,
      seconds: 9000,
    };
    const node = { name: "old-cp", address: "192.168.1.221", ready: false };
    const membership = changeReport(
      { ...rest, kubernetes: [...(kubernetes ?? []), node] },
      { newMember: old },
    );
    expect(verdicts(membership)).toEqual(["G3 old-cp ghost"]);
  });
});

describe("G6: a removed member that reappears after an upgrade", () => {
  it("is detected from member lists that contradict each other", () => {
    expect(verdicts(zombies())).toEqual([...ZOMBIES.values()].map((id) => `G6 ${id} ghost`));
    const [ghost] = classify(zombies());
    expect(ghost?.cures).toEqual([{ kind: "block-upgrade", until: "3.5.26" }]);
    expect(ghost?.evidence.map(({ fact }) => fact)).toContain("node4, etcd 3.5.25, does not");
  });

  it("is detected from nodes with two members each after all nodes are upgraded", () => {
    expect(verdicts(zombiesEverywhere())).toEqual([...ZOMBIES.values()].map((id) => `G6 ${id} ghost`));
    const [ghost] = classify(zombiesEverywhere());
    expect(ghost?.cures).toEqual([{ kind: "remove-member", member: ghost?.subject }]);
    expect(ghost?.quorum[0]).toMatchObject({ before: { voters: 8, healthy: 5 }, verdict: "safe" });
  });
});

it("counts a voter as healthy only if its own node reports it as healthy", () => {
  const membership = changeReport(healthyReport(), {
    node: { name: "fortress-cp-2", etcd: preparingEtcd(3) },
  });
  expect(countVotingMembers(membership).voters.map(({ healthy: well }) => well)).toEqual([true, false, true]);
});
