import { expect, it, vi } from "vitest";
import { CastleError } from "../../support/errors/castle-error.ts";
import { assertPlanned, type Effect, listWipes } from "../infrastructure/effects.ts";
import { createAgreement } from "./agreement.ts";

const WIPE = listWipes([{ name: "ash" }], ["EPHEMERAL"]);
const LOSS: Effect = { kind: "lose-volume", claim: "home/photos" };
const review = (...effects: Effect[]) => ({ effects, refusals: [], notes: ["A note."] });

function prepare(yes: boolean, answer = true) {
  const [ask, report] = [vi.fn(async () => answer), vi.fn()];
  return { ask, report, agree: createAgreement({ ask, report }, yes) };
}

it("asks for a destructive effect, even if the command has no question", async () => {
  const { agree } = prepare(false, false);
  await agree(review({ kind: "restart", node: "ash" }));
  await expect(agree(review(...WIPE))).rejects.toMatchObject({
    code: "lifecycle/needs-yes",
    message: expect.stringContaining("wipe EPHEMERAL on ash"),
  });
});

it("asks again only if the plan under the lock destroys more", async () => {
  const { agree, ask } = prepare(false);
  await agree(review(...WIPE), "wipe ash");
  await agree(review(...WIPE), "wipe ash");
  expect(ask).toHaveBeenCalledOnce();
  await agree(review(...WIPE, LOSS), "wipe ash");
  expect(ask).toHaveBeenLastCalledWith(expect.stringContaining("home/photos"));
});

it("with --yes, warns once of each loss", async () => {
  const { agree, report } = prepare(true);
  await agree(review(...WIPE, LOSS));
  await agree(review(...WIPE, LOSS));
  expect(report.mock.calls.map(([{ message }]) => message)).toEqual([
    "This will lose the persistent volumes home/photos",
    "A note.",
  ]);
});

it("--yes does not override a refusal", async () => {
  const refusal = new CastleError("lifecycle/quorum", { message: "no" });
  await expect(prepare(true).agree({ ...review(), refusals: [refusal] })).rejects.toBe(refusal);
});

it("only the partitions and nodes of the plan may be wiped", () => {
  const run = { effects: WIPE };
  assertPlanned(run, "EPHEMERAL", [{ name: "ash" }]);
  expect(() => assertPlanned(run, "STATE", [{ name: "ash" }])).toThrow("STATE of ash");
  expect(() => assertPlanned(run, "EPHEMERAL", [{ name: "oak" }])).toThrow("EPHEMERAL of oak");
  expect(() => assertPlanned(run, "delete-machine", [{ name: "ash" }])).toThrow("the machine of ash");
});

it("asks before a variable replaces a value, but only warns without a terminal", async () => {
  const replacement: Effect = { kind: "replace-value", name: "PASS" };
  const needsYes = { code: "lifecycle/needs-yes" };
  await expect(prepare(false, false).agree(review(replacement))).rejects.toMatchObject(needsYes);
  const report = vi.fn();
  const agree = createAgreement({ report }, false);
  await expect(agree(review(replacement, LOSS))).rejects.toMatchObject(needsYes);
  await expect(agree(review(replacement), "remove ash")).rejects.toMatchObject(needsYes);
  await agree(review(replacement));
  expect(report).toHaveBeenCalledWith({
    type: "warning",
    message: "This will replace the stored value of PASS",
  });
});
