import { z } from "zod";
import type { Infer } from "../../../support/documents.ts";
import { describeConsistency, remarkShape } from "./consistency.ts";
import { type BackupVolumes, heldShape } from "../../../formats/backup/contents.ts";

export const claimShape = z.object({
  claim: z.string().meta({ description: "NAMESPACE/CLAIM" }),
  state: z.enum(["backed-up", "excluded", "unprotected"]),
  detail: z.string().optional().meta({ description: "How it is backed up, or why it is not" }),
  consistency: heldShape.shape.consistency,
  remark: remarkShape,
});

/** Whether one backup has a claim's data. */
export type BackupClaim = Infer<typeof claimShape>;

export const STATE_NAMES = { "backed-up": "backed up", excluded: "excluded", unprotected: "not protected" };

/** The claims that a backup has or leaves out. Those that could not be read are in `volumes.missing`. */
export function listClaims(volumes: BackupVolumes | undefined): readonly BackupClaim[] {
  return [
    ...(volumes?.held ?? []).flatMap((held): BackupClaim[] => {
      const { claim, source, consistency, covers = [] } = held;
      const common = { state: "backed-up", consistency, remark: describeConsistency(held) } as const;
      return [
        { claim, ...common, detail: source?.method === "base-backup" ? "base backup" : undefined },
        ...covers.map((other) => ({ claim: other, ...common, detail: `with ${claim}` })),
      ];
    }),
    ...(volumes?.foreign ?? []).map(describeOmitted),
  ];
}

export function describeOmitted({
  claim,
  storageClass,
  excluded,
  reason,
}: BackupVolumes["foreign"][number]): BackupClaim {
  if (excluded === true) return { claim, state: "excluded", detail: reason };
  return { claim, state: "unprotected", detail: reason ?? `storage class ${storageClass || "none"}` };
}

/** The end of the reason for a volume whose claim was deleted. `backup.volumes` cannot select or exclude it. */
export const NO_CLAIM = "has no claim";

const MAX_NAMED_CLAIMS = 5;

/** Names the claims that are neither backed up nor excluded; undefined if there are none. */
export function describeUnprotected(volumes: BackupVolumes | undefined): string | undefined {
  const names = (volumes?.foreign ?? [])
    .filter(
      ({ claim, excluded, reason = "" }) => !excluded && claim !== "unclaimed" && !reason.endsWith(NO_CLAIM),
    )
    .map(({ claim }) => claim);
  if (names.length === 0) return undefined;
  const more = names.length > MAX_NAMED_CLAIMS ? ` and ${names.length - MAX_NAMED_CLAIMS} more` : "";
  return `backup.volumes neither includes nor excludes ${names.slice(0, MAX_NAMED_CLAIMS).join(", ")}${more}`;
}

/** Returns ", but the backup lacks the data of …", to follow "verified". Empty if it lacks nothing. */
export function describeLack(claims: readonly BackupClaim[]): string {
  const groups = (["unprotected", "excluded"] as const).flatMap((state) => {
    const names = claims.filter((one) => one.state === state).map(({ claim }) => claim);
    if (names.length === 0) return [];
    return `${names.length > MAX_NAMED_CLAIMS ? `${names.length} claims` : names.join(", ")} (${STATE_NAMES[state]})`;
  });
  return groups.length === 0 ? "" : `, but the backup lacks the data of ${groups.join(" and ")}`;
}
