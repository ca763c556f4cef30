import { describe, expect, it } from "vitest";
import type { AssessedGhost } from "./ghost.ts";
import { nextCurable } from "./next-ghost.ts";

function ghost(subject: string, cure: "wipe-etcd" | "remove-member", joining?: number): AssessedGhost {
  return {
    class: cure === "wipe-etcd" ? "G5" : "G4",
    title: "",
    subject,
    state: joining === undefined ? { kind: "ghost" } : { kind: "joining", seconds: joining, ghostAt: 30 },
    evidence: [],
    cures: [
      cure === "wipe-etcd"
        ? { kind: "wipe-etcd", node: subject }
        : { kind: "remove-member", member: subject },
    ],
    quorum: [],
    curable: true,
  };
}

const all = () => true;
const old = ghost("cp-3", "wipe-etcd");
const learner = ghost("a1", "remove-member");

describe("the next ghost to cure", () => {
  it("is a learner that never started, before a node that has to rejoin", () => {
    expect(nextCurable([old, learner], all)).toBe(learner);
    expect(nextCurable([learner, old], all)).toBe(learner);
  });

  it("is the node once no member blocks it", () => {
    expect(nextCurable([old], all)).toBe(old);
  });

  it("is not a node that would have to wait for a member that is still joining", () => {
    expect(nextCurable([old, ghost("a2", "remove-member", 12)], all)).toBeUndefined();
    expect(nextCurable([learner, ghost("a2", "remove-member", 12)], all)).toBe(learner);
  });

  it("is undefined if no ghost is both curable and allowed", () => {
    expect(nextCurable([{ ...learner, curable: false }], all)).toBeUndefined();
    expect(nextCurable([learner], () => false)).toBeUndefined();
    expect(nextCurable([], all)).toBeUndefined();
  });
});
