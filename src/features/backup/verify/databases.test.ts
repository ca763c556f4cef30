import { expect, it, onTestFinished, vi } from "vitest";
import { fakeTerminal } from "../../../../test/fixtures/cli-context.ts";
import { formatVerification, toVerificationData } from "../../../cli/commands/backup-output.ts";
import type { StepEvent } from "../../../support/journal/step.ts";
import { offerSqlite, type Verification } from "./verify-backup.ts";

it("warns if sqlite3 is missing", async () => {
  vi.stubEnv("PATH", "/nonexistent");
  onTestFinished(() => void vi.unstubAllEnvs());
  const events: StepEvent[] = [];
  const { context } = fakeTerminal({ cwd: "/", report: (event) => void events.push(event) });
  expect(await offerSqlite(context, false)).toBe(false);
  expect(events).toMatchObject([{ type: "warning", hint: expect.stringContaining("--install-tools") }]);
});

it("prints the hint once, and each database that was not checked", () => {
  const failed = ["shop/a", "shop/b"].map((claim) => ({ claim, reason: "damaged", hint: "repair it" }));
  const unchecked = [{ claim: "shop/plex", file: "a\nb", partly: true, reason: "no such collation" }];
  const databases = { checked: 2, damaged: [], unchecked };
  const volumes = { same: ["shop/plex"], failed, databases };
  const verification: Verification = { level: "data", reason: "", objects: 1, claims: [], volumes };
  expect(formatVerification(verification).slice(3, -1)).toEqual([
    "  → repair it",
    "2 SQLite databases checked, 1 only partly",
    String.raw`  ! shop/plex: $'a\x0ab' was only partly checked: no such collation`,
  ]);
  expect(toVerificationData(verification)).toMatchObject({ proved: false, volumes: { databases } });
});
