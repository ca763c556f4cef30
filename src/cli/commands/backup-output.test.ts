import { expect, it } from "vitest";
import { listClaims } from "../../cluster/backup/files/claims.ts";
import {
  formatClaims,
  formatKept,
  formatVerification,
  formatVolumesCell,
  toKeptData,
} from "./backup-output.ts";
import { formatBackup } from "./upgrade-output.ts";

const claims = [
  { claim: "shop/files", state: "backed-up" },
  { claim: "shop/db", state: "unprotected" },
] as const;

it("the line that says Verified names the claims that the backup lacks", () => {
  const lines = formatVerification({
    difference: { same: 3, missing: [], changed: [], added: [] },
    served: { kinds: 2, objects: 3, refused: [], unseen: [] },
    level: "cluster",
    objects: 3,
    claims,
    versions: { talos: "v1.13.9", kubernetes: "v1.36.8" },
  });
  expect(lines).toEqual([
    expect.stringMatching(/^Verified: .*lacks the data of shop\/db \(not protected\)$/),
    expect.stringContaining("Talos v1.13.9 and Kubernetes v1.36.8"),
  ]);
});

it("an upgrade names the level of its backup's verification, and each claim", () => {
  expect(formatBackup({ proved: true, level: "data", reason: "No root", claims }, true)).toEqual([
    "The pre-upgrade backup will be verified (data only), but the backup lacks the data of shop/db (not protected). No root.",
    "  + shop/files: would be backed up",
    "  ! shop/db: not protected",
    expect.stringContaining("backup.volumes.include"),
  ]);
  expect(formatBackup({ proved: false, reason: "--no-verify", claims }, false).slice(0, 2)).toEqual([
    "The pre-upgrade backup was not verified: --no-verify.",
    "  + shop/files: backed up",
  ]);
});

const common = { node: "a", disk: "1", snapshot: "1", bytes: 1, files: 1, hook: false };
const changed = { ...common, claim: "shop/share", consistency: { pointInTime: false, reason: "it changed" } };
const paused = { ...common, claim: "shop/db", consistency: { pointInTime: true, pausedMs: 120 } };
const held = [paused, changed, { ...common, claim: "shop/old" }];
const listed = listClaims({ held, missing: [], foreign: [], disks: [] });
const REMARK = "not a point-in-time copy, because it changed";

it("a claim's line says if its copy is not of one moment, and on request how long it was paused", () => {
  expect(formatClaims(listed, { showsPauses: true })).toEqual([
    "  + shop/db: backed up (paused for 120 ms)",
    `  ! shop/share: backed up; ${REMARK}`,
    "  + shop/old: backed up; not known to be a point-in-time copy",
  ]);
  expect(formatBackup({ proved: true, claims: listed }, false).slice(1, 3)).toEqual([
    "  + shop/db: backed up",
    `  ! shop/share: backed up; ${REMARK}`,
  ]);
});

it.each(["data", "cluster"] as const)("a verification (%s) does not plainly pass such a copy", (level) => {
  const lines = formatVerification({
    difference: { same: 3, missing: [], changed: [], added: [] },
    served: { kinds: 2, objects: 3, refused: [], unseen: [] },
    level,
    reason: "",
    objects: 3,
    claims: listed,
    volumes: { same: ["shop/db", "shop/share"], failed: [] },
  });
  expect(lines.find((line) => line.includes("shop/db"))).not.toContain("but");
  expect(lines.find((line) => line.includes("shop/share"))).toContain(`, but the backup is ${REMARK}`);
});

it("a kept snapshot has the remark too", () => {
  const copy = { ...changed, backup: "old.age", taken: "", origin: undefined, reason: "last" as const };
  expect(formatKept([copy]).join("\n")).toContain(`; ${REMARK}`);
  expect(toKeptData(copy).remark).toBe(REMARK);
});

it("the list of backups counts such copies in each backup", () => {
  const volumes = { held, missing: [], foreign: [], disks: [] };
  expect(
    formatVolumesCell({
      name: "",
      taken: new Date(),
      bytes: 1,
      proof: undefined,
      origin: undefined,
      volumes,
    }),
  ).toBe("3 volumes (1 KiB), 1 not point-in-time, 1 not known to be point-in-time");
});
