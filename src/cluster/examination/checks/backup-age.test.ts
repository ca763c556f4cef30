import { expect, it } from "vitest";
import { AT, healthyExamination } from "../../../../test/fixtures/examination/healthy.ts";
import type { BackupsExamination } from "../../backup/files/examination.ts";
import type { Examination } from "../examination.ts";
import { backupAge } from "./backup-age.ts";
import { judgeHealth } from "../health.ts";
import { judge } from "../../../../test/fixtures/examination/diagnose.ts";

const hoursAgo = (hours: number) => new Date(AT.getTime() - hours * 3_600_000);

function examined(backups: BackupsExamination | undefined): Examination {
  const healthy = healthyExamination();
  return {
    ...healthy,
    castle: { ...healthy.castle, backup: { volumes: { include: ["*/*"] }, maxAgeHours: 26 } },
    backups,
  };
}

it.each<[string, BackupsExamination, string | undefined]>([
  ["young and proved", { place: "s3://b", newest: hoursAgo(25), proved: true }, undefined],
  [
    "none at all",
    { place: "s3://b", newest: undefined, proved: false },
    "critical: has no backup of this cluster",
  ],
  [
    "too old",
    { place: "s3://b", newest: hoursAgo(50), proved: true },
    "warning: the newest backup is 50 hours old; the limit is 26",
  ],
  [
    "from the future",
    { place: "s3://b", newest: hoursAgo(-2), proved: true },
    "warning: the newest backup is dated in the future",
  ],
  [
    "incomplete",
    { place: "s3://b", newest: hoursAgo(1), lacks: ["shop/db"], proved: true },
    "warning: the newest backup lacks shop/db",
  ],
  [
    "proved long ago",
    { place: "s3://b", newest: hoursAgo(1), proved: true, provedAt: hoursAgo(24 * 91) },
    undefined,
  ],
  [
    "never proved",
    { place: "s3://b", newest: hoursAgo(1), proved: false },
    "warning: no backup has been verified",
  ],
])("%s", (_, backups, finding) => {
  const found = judge(backupAge, examined(backups));
  expect(found).toHaveLength(finding === undefined ? 0 : 1);
  if (finding === undefined || "unknown" in found) return;
  expect(found.map(({ severity, message }) => `${severity}: ${message}`)).toEqual([finding]);
  expect(found[0]?.object).toBe("s3://b");
});

it("reports unknown if the backup location is unreachable", () => {
  expect(judge(backupAge, examined({ unreachable: "no answer" }))).toEqual({ unknown: "no answer" });
});

it("is skipped, not passed, without a backup section", () => {
  const { checks, healthy } = judgeHealth(healthyExamination());
  expect(checks.find(({ id }) => id === backupAge.id)?.skipped).toBe(
    "castle.yaml has no backup.to or backup.maxAgeHours",
  );
  expect(healthy).toBe(true);
});

it("names the claims that the verified backup lacks, even if it passes", () => {
  const backups = {
    place: "s3://b",
    newest: hoursAgo(1),
    proved: true,
    verified: { level: "cluster" as const, lacks: ["shop/db"] },
  };
  expect(judgeHealth(examined(backups)).checks.find(({ id }) => id === backupAge.id)).toMatchObject({
    verdict: "healthy",
    note: "the verified backup lacks the data of shop/db",
  });
});
