import { describe, expect, it } from "vitest";
import { openHistory, VOLUME } from "../../../../test/fixtures/backup-history.ts";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { checkPlan, type InspectRepository } from "./apply-retention.ts";
import type { RetentionPlan } from "./retention.ts";

const copy = (snapshot: string) => ({ ...VOLUME, snapshot, taken: "", backup: snapshot, origin: undefined });
const PLAN: RetentionPlan = {
  removed: ["old"],
  kept: [],
  current: [copy("new")],
  records: [],
  dropped: [copy("old")],
  expired: ["old"],
  unjudged: [],
};

/** A restic whose named commands fail. */
function failOn(failing: string, code: "backup/damaged" | "backup/place" = "backup/damaged") {
  const calls: string[] = [];
  const inspect: InspectRepository = async ([command = ""], volume) => {
    calls.push(volume === undefined ? command : `${command} ${volume.snapshot}`);
    if (failing.includes(command)) throw new CastleError(code, { message: `${command} has failed` });
  };
  return { calls, inspect };
}

describe("the check before anything is deleted", () => {
  it.each([
    ["the repository is intact", "", ["check"]],
    ["the damage is in no current snapshot", "check", ["check", "stats new", "dump new"]],
  ])("passes if %s", async (_, failing, expected) => {
    const { calls, inspect } = failOn(failing);
    expect([await checkPlan(PLAN, inspect), calls]).toEqual([PLAN, expected]);
  });

  it.each([
    ["check stats", "backup/damaged"],
    ["check dump", "backup/damaged"],
    ["check", "backup/place"],
  ] as const)("fails if %s fail with %s", async (failing, code) => {
    await expect(checkPlan(PLAN, failOn(failing, code).inspect)).rejects.toMatchObject({
      code,
      message: expect.stringContaining("No backup was deleted"),
    });
  });

  it("does not run if nothing expires", async () => {
    const { calls, inspect } = failOn("check dump");
    await checkPlan({ ...PLAN, removed: [], dropped: [], expired: [] }, inspect);
    expect(calls).toEqual([]);
  });

  it("keeps a record of each expired snapshot if restic cannot run", async () => {
    expect(await checkPlan(PLAN, undefined)).toEqual({
      ...PLAN,
      records: PLAN.dropped,
      dropped: [],
      expired: [],
    });
  });

  it("is a warning for a backup, which then deletes nothing", async () => {
    const { backUp, listBackups, listSnapshots, warnings } = openHistory({ retention: { count: 1 } });
    await backUp();
    await backUp({ inspect: failOn("check dump").inspect });
    expect([await listBackups(), await listSnapshots()]).toEqual([
      [1, 0],
      [0, 1],
    ]);
    expect(warnings).toEqual([expect.stringContaining("No backup was deleted")]);
    await backUp();
    expect([await listBackups(), await listSnapshots()]).toEqual([[2], [2]]);
  });
});
