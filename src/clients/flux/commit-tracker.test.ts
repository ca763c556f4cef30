import { expect, it, vi } from "vitest";
import { CommitTracker } from "./commit-tracker.ts";
import { Kustomizations } from "./model.ts";

const [OLDER, OURS, LATER, REWRITTEN] = ["a".repeat(40), "b".repeat(40), "c".repeat(40), "f".repeat(40)];
const BRANCH = [OLDER, OURS, LATER];
const isAncestor = async (one: string, other: string) =>
  BRANCH.includes(one) && BRANCH.indexOf(one) <= BRANCH.indexOf(other);

function track() {
  const fetchTip = vi.fn(async () => {});
  const tracker = new CommitTracker({ fetchTip, isAncestor }, OURS);
  const findStage = (applied: string, attempted: string) => {
    const status = {
      lastAppliedRevision: `main@sha1:${applied}`,
      lastAttemptedRevision: `main/${attempted}`,
    };
    return tracker.findStage(Kustomizations.shape.parse({ status }));
  };
  return { fetchTip, findStage };
}

it.each([
  ["behind", OLDER, OLDER],
  ["behind", REWRITTEN, REWRITTEN],
  ["attempted", OLDER, OURS],
  ["attempted", OLDER, LATER],
  ["applied", LATER, LATER],
])("the stage is %s if Flux applied %s and attempted %s", async (stage, applied, attempted) => {
  expect(await track().findStage(applied, attempted)).toBe(stage);
});

it("fetches once for an older revision, and again for one that is not on the branch", async () => {
  const { fetchTip, findStage } = track();
  for (const applied of [OLDER, OLDER, REWRITTEN, REWRITTEN]) await findStage(applied, OURS);
  expect(fetchTip).toHaveBeenCalledTimes(3);
});
