import { describe, expect, it } from "vitest";
import { fortress } from "../../../test/fixtures/talos/castle.ts";
import type { Cure, AssessedGhost } from "./classify/ghost.ts";
import { EMPTY_LEDGER } from "../../cluster/infrastructure/ledger/ledger.ts";
import type { Ledger } from "../../formats/home/ledger.ts";
import { nextCureStep } from "./next-cure-step.ts";

const [CP, OTHER, WORKER] = ["fortress-cp-1", "fortress-cp-2", "fortress-w-1"];

function ghost(subject: string, cures: readonly Cure[]): AssessedGhost {
  return {
    class: "G8",
    title: "",
    subject,
    state: { kind: "ghost" },
    evidence: [],
    cures,
    quorum: [],
    curable: true,
  };
}

const unknown = ghost("old-cp", [{ kind: "remove-member", member: "a1" }]);
const foreign = (name: string) =>
  ghost(name, [
    { kind: "remove-member", member: `member of ${name}` },
    { kind: "reprovision", node: name },
  ]);

function nextStep(
  ghosts: readonly AssessedGhost[],
  { unfinished, missing = [] }: Partial<Ledger>,
  { treatable = true, allResponded = true } = {},
) {
  const ledger = { ...EMPTY_LEDGER, unfinished, missing };
  return nextCureStep(
    ghosts,
    { ledger, castle: fortress, allResponded },
    ({ cures }) => treatable && cures.length > 0,
  );
}

describe("the next step of a cure", () => {
  const half = { unfinished: { verb: "replace", node: WORKER } } as const;
  const gone = { missing: [WORKER] };

  it("is to remove an unknown member before resuming an unfinished operation", () => {
    for (const ledger of [{}, half, gone, { ...half, missing: [CP] }]) {
      expect(nextStep([unknown], ledger)).toEqual({ kind: "treat", ghost: unknown });
    }
  });

  it("is to resume a half-removed node once no stale record is left", () => {
    const [member] = foreign(CP).cures;
    expect(nextStep([foreign(CP)], half)).toMatchObject({ kind: "treat", ghost: { cures: [member] } });
    expect(nextStep([ghost(CP, [{ kind: "reprovision", node: CP }])], half)).toEqual({
      kind: "go-on",
      unfinished: half.unfinished,
    });
  });

  it("is to remove every broken machine before recreating any", () => {
    expect(nextStep([foreign(CP), foreign(OTHER)], {})).toMatchObject({ ghost: { subject: CP } });
    expect(nextStep([foreign(OTHER)], { missing: [CP] })).toMatchObject({ ghost: { subject: OTHER } });
    expect(nextStep([], { ...half, missing: [CP] })).toMatchObject({ kind: "go-on" });
    expect(nextStep([], { missing: [CP, OTHER] })).toEqual({ kind: "create" });
  });

  it("is not castle up while that would fail", () => {
    expect(nextStep([foreign(OTHER)], gone, { treatable: false })).toEqual({ kind: "look" });
    expect(nextStep([], gone, { allResponded: false })).toEqual({ kind: "look" });
  });

  it("is to wait while a node joins", () => {
    const joining = { ...unknown, state: { kind: "joining", seconds: 3, ghostAt: 30 } } as const;
    for (const ledger of [half, gone]) expect(nextStep([joining], ledger)).toEqual({ kind: "look" });
  });

  it("is to wait if nothing is left to do", () => {
    expect(nextStep([], {})).toEqual({ kind: "look" });
    expect(nextStep([], { missing: ["a node that castle.yaml has no more"] })).toEqual({ kind: "look" });
  });
});
