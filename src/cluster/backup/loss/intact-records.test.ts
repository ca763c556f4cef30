import { expect, it } from "vitest";
import { memoryStore } from "../../../../test/fixtures/memory-store.ts";
import { partial } from "../../../../test/fixtures/partial.ts";
import { parseCastle, PROXMOX_SPEC } from "../../../../test/fixtures/proxmox-spec.ts";
import { Secret } from "../../../support/secret.ts";
import type { Effect } from "../../infrastructure/effects.ts";
import type { PlatformInputs } from "../../platform/platform-run.ts";
import { assertRecordsIntact } from "./intact-records.ts";

const castle = parseCastle(PROXMOX_SPEC);
const COMMANDS: Record<string, readonly Effect[]> = {
  up: [{ kind: "reconcile" }],
  down: [{ kind: "delete-etcd" }],
  rebuild: [{ kind: "delete-etcd" }, { kind: "reconcile" }],
  restore: [{ kind: "restore-etcd" }, { kind: "reconcile" }],
};

async function listRefused(unreadable: string, inputs: Partial<PlatformInputs> = {}) {
  const store = memoryStore(new Map([[unreadable, new Secret("{")]]));
  const refused: string[] = [];
  for (const [command, effects] of Object.entries(COMMANDS)) {
    await assertRecordsIntact({ castle, store, platform: partial(inputs) }, { effects }).catch(() =>
      refused.push(command),
    );
  }
  return refused.join(" ");
}

it.each([
  ["saved-claims", "up down rebuild restore"],
  ["external-volumes", "up down rebuild restore"],
  ["backup-settings", "rebuild restore"],
  ["gitops-credentials", "up rebuild restore"],
  ["gitops-read-token", "up rebuild restore"],
])("an unreadable %s refuses %s", async (name, commands) => {
  expect(await listRefused(name)).toBe(commands);
});

it("a token from the environment replaces an unreadable one", async () => {
  const token = new Secret("me:token");
  expect(await listRefused("gitops-credentials", { gitToken: token })).toBe("");
  expect(await listRefused("gitops-read-token", { gitReadToken: token })).toBe("");
});
