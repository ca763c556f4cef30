import { expect, it } from "vitest";
import { healthyExamination } from "../../../../test/fixtures/examination/healthy.ts";
import { fortress } from "../../../../test/fixtures/talos/castle.ts";
import { PersistentVolumeClaims } from "../../../clients/kubernetes/model/storage.ts";
import { NOT_READ } from "../../backup/volumes/claim-states.ts";
import type { ClaimState } from "../../volumes/documents.ts";
import { resolveBackup } from "../../../spec/resolve-platform.ts";
import { judgeData, volumeBackups } from "../checks/volume-backups.ts";
import { isOverdue } from "./examine-data.ts";

const NOW = new Date("2026-06-01T12:00:00Z");
const hoursAgo = (hours: number) => new Date(NOW.getTime() - hours * 3_600_000).toISOString();
const copied = (hours: number) => ({ backup: { name: "b", taken: hoursAgo(hours) } });
const SCHEDULE = { to: "s3://backups", schedule: "@daily" };

it.each<[string, Parameters<typeof resolveBackup>[0], number, Omit<ClaimState, "claim">, boolean]>([
  ["no backup", {}, 1, { protection: "selected" }, true],
  ["a recent backup", {}, 99, { protection: "backed-up", ...copied(25) }, false],
  ["an old backup", {}, 99, { protection: "backed-up", ...copied(26) }, true],
  ["a backup of an earlier claim", {}, 1, { protection: "selected", ...copied(2) }, true],
  ["an exclusion", {}, 99, { protection: "excluded" }, false],
  ["backup: off", "off", 99, { protection: "selected" }, false],
  ["a schedule, while it is new", SCHEDULE, 1, { protection: "selected" }, false],
  ["a schedule that has missed it", SCHEDULE, 1, { protection: "selected", reason: NOT_READ }, true],
  ["a schedule that does not run", SCHEDULE, 27, { protection: "selected" }, true],
])("a claim with %s", (...[, section, age, state, expected]) => {
  const request = PersistentVolumeClaims.shape.parse({ metadata: { creationTimestamp: hoursAgo(age) } });
  const judged = { claim: { request }, state: { claim: "home/db", ...state } };
  expect(isOverdue({ backup: resolveBackup(section) }, judged, NOW)).toBe(expected);
});

it.each([
  ["unknown", { unknown: "no response" }],
  ["excluded", []],
] as const)("with an unreadable location, a claim that is %s gives %j", (protection, verdict) => {
  const volumes = { claims: [{ claim: "home/db", protection }], holds: [], hostFolders: [] };
  expect(judgeData({ castle: fortress, at: NOW, backups: { unreachable: "no response" }, volumes })).toEqual(
    verdict,
  );
});

it("notes a copy that is not of one moment, and has a finding only if it has a database", () => {
  const share = {
    claim: "home/share",
    protection: "backed-up",
    ...copied(3),
    remark: "not a point-in-time copy",
  } as const;
  const database = {
    ...share,
    claim: "home/db",
    inconsistentDatabase: { message: "may be corrupt", hint: "stop it" },
  };
  const volumes = { claims: [share, database], holds: [], hostFolders: [] };
  const examination = { ...healthyExamination(), at: NOW, volumes };
  expect(volumeBackups.explainLimit?.(examination)).toBe(
    "home/share (backed up 3 hours ago, not verified; not a point-in-time copy)",
  );
  expect(judgeData(examination)).toEqual([
    { severity: "warning", object: "Volume home/db", message: "may be corrupt", fix: "stop it" },
  ]);
});
