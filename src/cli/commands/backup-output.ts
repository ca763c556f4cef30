import { isVerified, type Verification } from "../../operations/verify/verify-backup.ts";
import type { BackupVolumes } from "../../backup/contents.ts";
import { describeMissing } from "../../volumes/write-backup.ts";

export function toVerificationData(verification: Verification) {
  const { difference, served, volumes, excluded, versions } = verification;
  const { same, missing, changed, added } = difference;
  const { kinds, refused, unseen } = served;
  return {
    proved: isVerified(verification),
    same,
    missing,
    changed,
    added,
    kinds,
    refused,
    unseen,
    volumes,
    excluded,
    versions,
  };
}

/** The limit for text output; -o json lists all differences. */
const MAX_SHOWN_DIFFERENCES = 20;

export function formatVerification(verification: Verification): readonly string[] {
  const { difference, served, volumes, excluded, versions } = verification;
  const nearest =
    versions === undefined
      ? []
      : [
          `The temporary cluster ran Talos ${versions.talos} and Kubernetes ${versions.kubernetes}, the nearest versions that a lab has`,
        ];
  if (isVerified(verification)) {
    const limit = excluded.length === 0 ? "" : `, but the backup lacks the data of ${excluded.join(", ")}`;
    return [
      `Verified: ${difference.same} of ${difference.same} objects were restored byte for byte into a temporary cluster, and its API serves all ${served.kinds} kinds${limit}`,
      ...(volumes?.same ?? []).map(
        (claim) => `Verified: the files of volume ${claim} were restored byte for byte`,
      ),
      ...nearest,
    ];
  }
  const lines = [
    ...(volumes?.failed ?? []).map(({ claim, reason }) => `  ✗ volume ${claim}: ${reason}`),
    ...difference.missing.map((key) => `  - ${key} was not restored`),
    ...difference.changed.map((key) => `  ~ ${key} was restored with different content`),
    ...difference.added.map((key) => `  + ${key} is not in the backup`),
    ...served.refused.map((kind) => `  ✗ the API does not list ${kind}`),
    ...served.unseen.map((key) => `  ✗ the API does not show ${key}`),
  ];
  const more =
    lines.length > MAX_SHOWN_DIFFERENCES
      ? [`  and ${lines.length - MAX_SHOWN_DIFFERENCES} more: -o json`]
      : [];
  return [
    "Verification failed. The restored cluster differs:",
    ...lines.slice(0, MAX_SHOWN_DIFFERENCES),
    ...more,
    ...nearest,
  ];
}

export function listOmitted(volumes: BackupVolumes | undefined): readonly string[] {
  if (volumes === undefined) return [];
  return [
    ...volumes.foreign.map(
      ({ claim, storageClass }) => `  - does not include ${claim} (storage class ${storageClass || "none"})`,
    ),
    ...volumes.missing.map((missing) => `  ✗ missing ${describeMissing(missing)}`),
  ];
}
