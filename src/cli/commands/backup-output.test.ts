import { expect, it } from "vitest";
import { formatVerification } from "./backup-output.ts";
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
