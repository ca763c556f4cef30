import type { Check } from "../check.ts";

const HOUR_MS = 60 * 60 * 1000;
const MAX_PROOF_DAYS = 90;

export const backupAge: Check = {
  id: "backup-age",
  title: "The latest backup is recent, and a backup has been verified",
  explainSkip: ({ castle }) => castle.backup === undefined && "castle.yaml has no backup section",
  explainLimit: ({ backups }) => {
    const claims = new Set(backups === undefined || "silent" in backups ? [] : backups.excluded);
    return claims.size === 0 ? undefined : `backups lack the data of ${[...claims].join(", ")}`;
  },
  judge: ({ castle, at, backups }) => {
    if (castle.backup === undefined) return [];
    if (backups === undefined) return { unknown: "the backups were not checked" };
    if ("silent" in backups) return { unknown: backups.silent };
    const { place, newest, lacks = [], proved, provedAt = at } = backups;
    const { maxAgeHours } = castle.backup;
    const fix = "castle backup --prove";
    if (newest === undefined) {
      return [{ severity: "critical", object: place, message: "has no backup of this cluster", fix }];
    }
    const hours = Math.floor((at.getTime() - newest.getTime()) / HOUR_MS);
    if (hours >= maxAgeHours) {
      const message = `the newest backup is ${hours} hours old; the limit is ${maxAgeHours}`;
      return [{ severity: "warning", object: place, message, fix }];
    }
    if (lacks.length > 0)
      return [
        { severity: "warning", object: place, message: `the newest backup lacks ${lacks.join(", ")}`, fix },
      ];
    const days = Math.floor((at.getTime() - provedAt.getTime()) / (24 * HOUR_MS));
    if (proved && days <= MAX_PROOF_DAYS) return [];
    const message = proved
      ? `the last test restore was ${days} days ago; the limit is ${MAX_PROOF_DAYS}`
      : "no backup has been verified by a test restore";
    return [{ severity: "warning", object: place, message, fix: "castle backup --verify newest" }];
  },
};
