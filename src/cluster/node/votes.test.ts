import { expect, it } from "vitest";
import { assessStep } from "../infrastructure/quorum/plan.ts";
import { assertVotesAllowed } from "./votes.ts";

it.each([
  [[true], "castle scale --control-planes 3"],
  [[true, true, false], "castle status"],
])("the refused removal of a voter among %j advises %s", (health, command) => {
  const voters = health.map((healthy, index) => ({ id: String(index), healthy }));
  const judged = assessStep({ voters, learners: [] }, { kind: "remove", member: "0" });
  expect(() => assertVotesAllowed([{ what: "", judged }])).toThrow(
    expect.objectContaining({ hint: expect.stringContaining(command) }),
  );
});
