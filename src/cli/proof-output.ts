import type { Proof } from "../operations/verify/verify-objects.ts";

export function toProofData({ difference, served, volumes }: Proof, proved: boolean) {
  const { same, missing, changed, added } = difference;
  const { kinds, refused, unseen } = served;
  return { proved, same, missing, changed, added, kinds, refused, unseen, volumes };
}

/** The limit for text output; -o json lists all differences. */
const MAX_SHOWN_DIFFERENCES = 20;

export function formatProof({ difference, served, volumes }: Proof, proved: boolean): readonly string[] {
  if (proved) {
    return [
      `Verified: ${difference.same} of ${difference.same} objects were restored byte for byte into a temporary cluster, and its API serves all ${served.kinds} kinds`,
      ...(volumes?.same ?? []).map(
        (claim) => `Verified: the files of volume ${claim} were restored byte for byte`,
      ),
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
  ];
}
