import { array, assert, boolean, constantFrom, property, tuple } from "fast-check";
import { describe, expect, it } from "vitest";
import { assessStep, planSteps } from "./plan.ts";
import {
  type VotingMembers,
  type Voter,
  hasQuorum,
  majority,
  getQuorumStatus,
  formatQuorum,
} from "./quorum-status.ts";
import { type Step, simulateStep } from "./step.ts";

/** "abc": three healthy voters; upper case is unhealthy; after a plus: learners. */
function votingMembers(text: string): VotingMembers {
  const [voters = "", learners = ""] = text.split("+");
  return { voters: members(voters), learners: members(learners) };
}

function members(letters: string): Voter[] {
  return letters
    .split("")
    .map((letter) => ({ id: letter.toLowerCase(), healthy: letter === letter.toLowerCase() }));
}

const interrupt = (member: string): Step => ({ kind: "interrupt", member });
const remove = (member: string): Step => ({ kind: "remove", member });
const add = (member: string): Step => ({ kind: "add", member });

describe("quorum arithmetic", () => {
  it.each([
    [1, 1, 0],
    [2, 2, 0],
    [3, 2, 1],
    [4, 3, 1],
    [5, 3, 2],
    [7, 4, 3],
  ])("%i voters: quorum %i, tolerance %i", (voters, quorum, tolerance) => {
    expect(majority(voters)).toBe(quorum);
    expect(getQuorumStatus(votingMembers("abcdefg".slice(0, voters)))).toEqual({
      voters,
      healthy: voters,
      quorum,
      tolerance,
    });
  });

  it("shows how many voters are missing for quorum", () => {
    expect(formatQuorum(getQuorumStatus(votingMembers("aBC")))).toBe(
      "3 voters, 1 healthy, quorum 2, 1 short of quorum",
    );
  });
});

describe("one step", () => {
  it.each([
    ["abc", interrupt("a"), "safe"],
    ["abC", interrupt("a"), "refused"],
    ["abC", interrupt("c"), "safe"],
    ["aBC", interrupt("b"), "refused"],
    ["a", interrupt("a"), "outage"],
    ["ab", interrupt("a"), "refused"],
    ["abc", remove("a"), "safe"],
    ["abC", remove("c"), "safe"],
    ["abC", remove("a"), "refused"],
    ["aBC", remove("b"), "refused"],
    ["ab", remove("b"), "safe"],
    ["aB", remove("b"), "refused"],
    ["a", remove("a"), "refused"],
    ["abc", remove("x"), "safe"],
    ["abc+l", remove("l"), "safe"],
    ["abc", add("d"), "safe"],
    ["a", add("b"), "safe"],
    ["abc+l", add("d"), "refused"],
    ["aBC", add("d"), "refused"],
    ["abc", add("a"), "safe"],
    ["abC", { kind: "end" }, "end"],
  ] as const)("with the members %s, %o gets the verdict %s", (before, step, verdict) => {
    expect(assessStep(votingMembers(before), step).verdict).toBe(verdict);
  });

  it("is refused with a reason that shows the voter counts", () => {
    expect(assessStep(votingMembers("abC"), interrupt("a")).reason).toBe(
      "quorum would be lost while it is down: 3 voters, 1 healthy, quorum 2, 1 short of quorum",
    );
  });
});

describe("a sequence of steps", () => {
  it("can replace a failed control plane by removing it and then adding one", () => {
    const plan = planSteps(votingMembers("abC"), [remove("c"), add("d")]);
    expect(plan.allowed).toBe(true);
    expect(plan.steps.at(-1)?.after).toMatchObject({ voters: 3, healthy: 3 });
  });

  it("cannot remove a healthy voter of three while another is down", () => {
    const plan = planSteps(votingMembers("abC"), [remove("a"), remove("c")]);
    expect(plan.steps.map(({ verdict }) => verdict)).toEqual(["refused", "safe"]);
    expect(plan.allowed).toBe(false);
  });
});

const anyMembers = tuple(
  array(boolean(), { minLength: 1, maxLength: 9 }),
  array(boolean(), { maxLength: 1 }),
).map(
  ([voters, learners]): VotingMembers => ({
    voters: voters.map((healthy, index) => ({ id: `v${index}`, healthy })),
    learners: learners.map((healthy, index) => ({ id: `l${index}`, healthy })),
  }),
);

const anyStep = tuple(
  constantFrom("interrupt" as const, "remove" as const, "add" as const),
  constantFrom("v0", "v1", "v2", "v3", "v4", "v5", "v6", "v7", "v8", "l0", "n0", "n1", "n2"),
).map(([kind, member]): Step => ({ kind, member }));

describe("for any members and steps", () => {
  it("a safe step never makes a cluster lose quorum", () => {
    const walk = property(anyMembers, array(anyStep, { maxLength: 12 }), (start, steps) => {
      let current = start;
      return steps.every((step) => {
        if (assessStep(current, step).verdict !== "safe") return true;
        const { during, after } = simulateStep(current, step);
        const kept = !decides(current) || (decides(during) && decides(after));
        current = after;
        return kept;
      });
    });
    expect(() => assert(walk)).not.toThrow();
  });

  it("the members of a cluster without quorum are never changed", () => {
    const unchanged = property(anyMembers, anyStep, (votingMembers, step) => {
      if (decides(votingMembers) || step.kind === "interrupt") return true;
      const { after } = simulateStep(votingMembers, step);
      return assessStep(votingMembers, step).verdict === "refused" || sameMembers(after, votingMembers);
    });
    expect(() => assert(unchanged)).not.toThrow();
  });

  it("a step that keeps quorum and a voter, and adds no second learner, is never refused", () => {
    const needed = property(anyMembers, anyStep, (votingMembers, step) => {
      const { verdict, before, during, after } = assessStep(votingMembers, step);
      const room = step.kind !== "add" || votingMembers.learners.length === 0;
      const harmless = [before, during, after].every(hasQuorum) && after.voters > 0 && room;
      return verdict !== "refused" || !harmless;
    });
    expect(() => assert(needed)).not.toThrow();
  });
});

function decides(votingMembers: VotingMembers): boolean {
  return hasQuorum(getQuorumStatus(votingMembers));
}

function sameMembers(one: VotingMembers, other: VotingMembers): boolean {
  return JSON.stringify(ids(one)) === JSON.stringify(ids(other));
}

function ids({ voters, learners }: VotingMembers): string[][] {
  return [voters, learners].map((group) => group.map(({ id }) => id));
}
