import { posix } from "node:path";
import type { HeldVolume, SavedClaim } from "../../../formats/backup/contents.ts";
import { findFullerCopy } from "../files/copies.ts";
import type { BackupStorage } from "../../../clients/storage/storage.ts";
import { readBackups } from "../files/stored-backups.ts";
import { locateBackup } from "../volumes/claims/copies.ts";
import { assertSnapshotsExist } from "../volumes/repository.ts";
import { parseHeldClaim } from "./place-volumes.ts";
import { createCopyReader, listOwnCopies } from "./backup-copies.ts";
import { addStoredAccess } from "../location/access.ts";
import { openBackupStorage } from "../open-storage.ts";
import type { CastleContext } from "../../context/context.ts";
import { openSecretStore } from "../../secrets/secret-store.ts";
import type { Effect } from "../../infrastructure/effects.ts";
import { resolveClaim } from "../../volumes/names.ts";
import { type Claim, formatClaim } from "../../../manifests/platform/storage/layout.ts";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { ignoreFailure } from "../../../support/errors/failure.ts";
import type { Copy } from "../volumes/claims/volume-content.ts";

export interface ClaimBackup {
  readonly backup: string;
  readonly copies: readonly Copy[];
  readonly held: readonly Copy[];
  readonly definitions: readonly SavedClaim[];
  readonly source: Copy;
  readonly outdated: readonly string[];
}

/** @param present the cluster's claims: a short name must be unique among them too */
export async function findClaimBackup(
  context: CastleContext,
  name: string,
  { from, backup }: { readonly from?: string | undefined; readonly backup?: string | undefined },
  present: readonly Claim[],
): Promise<ClaimBackup> {
  const store = openSecretStore(context);
  const open = async (place?: string) => openBackupStorage(await addStoredAccess(context, store), place);
  const hasBackups = async () => (await readBackups(await open(from), context.castle.name)).length > 0;
  // Without --backup, --from may also name the backup.
  const isPlace =
    backup !== undefined ||
    (from?.endsWith(".age") === false && (await hasBackups().catch(ignoreFailure)) === true);
  const [place, wanted = "newest"] = isPlace ? [from, backup] : [undefined, from];
  const newest =
    wanted === "newest" ? await findNewest(context, await open(place), name, present) : undefined;
  const folder = place === undefined || wanted.includes("/") ? "" : `${(await open(place)).description}/`;
  const { backup: named = folder + wanted, foreignOrigin, outdated = [] } = newest ?? {};
  const { copies = [], definitions = [] } = (await createCopyReader(context, store)(named)) ?? {};
  const held = copies.flatMap((copy) =>
    copy.backup === posix.basename(named) ? { ...copy, foreignOrigin } : [],
  );
  const source = selectHeld(held, name, present, { place: posix.basename(named) });
  return { backup: locateBackup(source), copies, held, definitions, source, outdated };
}

/** Opens and returns the snapshots that the plan writes, and warns of those that have lost most of their data. */
export async function checkSources(
  { report }: CastleContext,
  { held, copies }: ClaimBackup,
  effects: readonly Effect[],
): Promise<readonly HeldVolume[]> {
  const written = held.filter(({ snapshot }) =>
    effects.some((one) => one.kind === "restore-volume" && one.snapshot === snapshot),
  );
  for (const copy of written) {
    await assertSnapshotsExist(copy.repository, [copy.snapshot]);
    const fuller = findFullerCopy(copies, copy);
    if (fuller !== undefined) report({ type: "warning", message: fuller.message, hint: fuller.hint });
  }
  return written;
}

async function findNewest(
  given: CastleContext,
  storage: BackupStorage,
  name: string,
  present: readonly Claim[],
) {
  const { copies } = await listOwnCopies(given, openSecretStore(given), storage);
  const newest = selectHeld(copies, name, present, { place: storage.description });
  const other = copies.find(
    ({ claim, taken, foreignOrigin }) =>
      claim === newest.claim && foreignOrigin !== undefined && new Date(taken) > new Date(newest.taken),
  );
  if (other !== undefined) {
    const message = `A newer backup of ${other.claim} is not used: it is from another origin, ${other.foreignOrigin}`;
    given.report({ type: "warning", message, hint: `to use it, add --backup ${other.backup}` });
  }
  const outdated = copies.flatMap(({ claim, taken, foreignOrigin }) =>
    taken > newest.taken && foreignOrigin === newest.foreignOrigin ? claim : [],
  );
  return { ...newest, outdated, backup: `${storage.description}/${newest.backup}` };
}

const SOURCE_HINT =
  "castle backup list shows the backups, and those of other clusters need --from, which takes a name from that list, a file or s3://BUCKET/KEY";

export function selectHeld<T extends HeldVolume>(
  held: readonly T[],
  name: string,
  present: readonly Claim[],
  { place, hint = SOURCE_HINT }: { readonly place: string; readonly hint?: string },
): T {
  const claims = held
    .flatMap(({ claim, covers = [] }) => [claim, ...covers])
    .map((claim) => parseHeldClaim({ claim }));
  const fullName = claims.some((claim) => claim.name === name)
    ? formatClaim(resolveClaim(name, [...claims, ...present]))
    : name;
  const found = held.find(({ claim, covers = [] }) => claim === fullName || covers.includes(fullName));
  if (found !== undefined) return found;
  const others = [...new Set(claims.map(formatClaim))].join(", ");
  throw new CastleError("volume/not-found", {
    message: `${place} contains no volume ${JSON.stringify(name)}${others === "" ? "" : `, only ${others}`}`,
    hint,
  });
}
