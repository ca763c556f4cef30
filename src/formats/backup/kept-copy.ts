import { z } from "zod";
import { DAY_MS } from "../../support/units.ts";
import { heldShape } from "./contents.ts";
import { parseBackupName } from "./file-name.ts";
import { addLineage, deriveLineage, storedOriginShape } from "./origin.ts";
import { formatJson } from "./sidecars.ts";

/* NAME.kept, next to the backups, has a file for each snapshot that retention treats differently from its backup. */

const recordShape = heldShape.extend({
  /** ISO 8601. */
  taken: z.iso.datetime(),
  /** The file name of the backup that took it. That file may be deleted. */
  backup: z.string(),
  origin: storedOriginShape.transform(addLineage).or(z.undefined()),
  /** The time of the first backup in which the claim had lost this data. */
  lostAt: z.iso.datetime().optional(),
  /** The lineages in which the claim lacks it; by default the snapshot's own. */
  lostIn: z.array(z.string()).optional(),
  /** The claim was on a new or wiped volume. Otherwise, only the sizes showed the loss. */
  isWiped: z.boolean().optional(),
  /** `replaced`: the owner has restored another copy over this data. `released`: it expires with its backup. */
  decision: z.enum(["replaced", "released"]).optional(),
  /** The claims to which a restore of it has begun, and not ended. */
  awaitedBy: z.array(z.string()).optional(),
  /** The lineage in which castle has last restored it to its claim. */
  restoredIn: z.string().optional(),
  /** From `keepAsBefore`. */
  keptUntil: z.iso.datetime().optional(),
});

/** One snapshot of a claim. */
export interface StoredCopy extends Readonly<z.infer<typeof recordShape>> {
  /** The repository lacks the snapshot. */
  readonly isMissing?: boolean;
  /** Its backup has another name now, or only its list is left. That list keeps the snapshot. */
  readonly isRenamed?: boolean;
  /** The owner has deleted the file of its backup, so no tier keeps it. */
  readonly isDeleted?: boolean;
  /** It did not pass the last verification of its backup. */
  readonly hasFailed?: boolean;
}

export const keptCopyShape = recordShape.extend({ shrunkAt: z.iso.datetime().optional() }).transform(migrate);

/** Why a snapshot stays when its backup expires. */
export const KEEP_REASONS = ["loss", "restore", "last", "earlier-release", "tier"] as const;

export const keptFolder = (castle: string): string => `${castle}.kept`;
export const keptFileName = (castle: string, { snapshot }: StoredCopy): string =>
  `${keptFolder(castle)}/${encodeURIComponent(snapshot)}.json`;

/** In `awaitedBy`, it makes 0.6.0 keep the record and its snapshot. That release's schedule runs until the next `castle up`. */
const KEPT = "kept";

export function formatKeptCopy(copy: StoredCopy): Buffer {
  const { awaitedBy = [], ...record } = keptCopyShape.parse(copy);
  return formatJson({ ...record, awaitedBy: [...awaitedBy, KEPT] });
}

const FOREVER = "9999-01-01T00:00:00.000Z";
const add90Days = (time: Date | string) => new Date(new Date(time).getTime() + 90 * DAY_MS).toISOString();

/** 0.6.0 wrote `shrunkAt` for a claim that had shrunk, and "CLAIM on HYPERVISOR" for one that had moved without its data. */
function migrate({
  shrunkAt,
  ...record
}: z.infer<typeof recordShape> & { readonly shrunkAt?: string | undefined }): StoredCopy {
  const { origin, taken, lostAt, decision, awaitedBy = [] } = record;
  const hypervisor = awaitedBy.map((entry) => entry.split(" on ")[1]).find(Boolean);
  // A slow clock may have dated the shrinking before the snapshot itself.
  const since =
    [shrunkAt ?? taken, parseBackupName(record.backup)?.taken.toISOString() ?? taken].toSorted()[1] ?? taken;
  const claims = awaitedBy.filter((entry) => !entry.includes(" on ") && entry !== KEPT);
  return {
    ...record,
    ...(shrunkAt && { keptUntil: lostAt && decision === "replaced" ? FOREVER : add90Days(since) }),
    ...(origin && hypervisor && { lostAt: taken, lostIn: [deriveLineage({ ...origin, hypervisor })] }),
    awaitedBy: claims.length === 0 ? undefined : claims,
  };
}

interface LaterBackups {
  /** One of them has read the snapshot's disk, or a volume to which castle has restored the data. */
  readonly isSuperseded: boolean;
  /** The claim has lost more than 10% since. */
  readonly hasShrunk: boolean;
}

/** Until when a snapshot of 0.6.0 or an earlier release stays because 0.6.0 would have kept it. */
export function keepAsBefore(copy: StoredCopy, later: LaterBackups, now: Date): string | undefined {
  if (copy.origin?.counter !== undefined) return undefined;
  if (!later.isSuperseded || copy.keptUntil === FOREVER) return FOREVER;
  return later.hasShrunk ? (copy.keptUntil ?? add90Days(now)) : undefined;
}
