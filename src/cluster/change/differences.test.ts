import { expect, test } from "vitest";
import { CastleError } from "../../support/errors/castle-error.ts";
import type { CastleRun } from "../infrastructure/castle-run.ts";
import { listCreations } from "../up/effects.ts";
import { parseOrThrow } from "../../spec/edit/spec-edit.ts";
import { findDifferences } from "./differences.ts";

test("a plan says so if the old machines cannot be compared", async () => {
  const { castle } = parseOrThrow("castle: home\nhypervisor: lab", "castle.yaml");
  const failure = new CastleError("infra/api-failed", { message: "the firewall cannot be read" });
  const provider = { manager: { describeDifferences: () => Promise.reject(failure) } };
  const infrastructure = { of: () => ({ provider: () => Promise.resolve(provider) }) };
  const run: CastleRun = Object.assign(Object.create(null), { castle, infrastructure });
  expect((await findDifferences(run, { effects: listCreations(castle.nodes) })).notes).toEqual([
    "It is unknown what new machines would lack: the firewall cannot be read",
  ]);
});
