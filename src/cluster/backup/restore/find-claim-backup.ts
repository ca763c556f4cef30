import { posix } from "node:path";
import type { HeldVolume, SavedClaim } from "../../../formats/backup/contents.ts";
import { chooseCopy, describeLoss, explainChoice } from "../files/choose-copy.ts";
import { describeForeign } from "../files/origin.ts";
import type { ReadBackups } from "../find-backups.ts";
import type { RecallRun } from "../lineage/lineage.ts";
import { known } from "../../../spec/known.ts";
import { readBackups } from "../files/stored-backups.ts";
import { locateBackup } from "../volumes/claims/copies.ts";
import { assertSnapshotsExist } from "../volumes/repository.ts";
import { parseHeldClaim } from "./place-volumes.ts";
import { createCopyReader, listOwnCopies, listUsualCopies } from "./backup-copies.ts";
import { openBackupStorage, withStoredAccess } from "../open-storage.ts";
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
  readonly held: readonly Copy[];
  readonly definitions: readonly SavedClaim[];
  readonly source: Copy;
  readonly outdated: readonly string[];
}

export interface WantedBackup {
  readonly from?: string | undefined;
  readonly backup?: string | undefined;
  readonly run?: RecallRun | undefined;
}

/** @param present the cluster's claims: a short name must be unique among them too */
export async function findClaimBackup(
  context: CastleContext,
  name: string,
  { from, backup, run }: WantedBackup,
  present: readonly Claim[],
): Promise<ClaimBackup> {
  const store = openSecretStore(context);
  const open = async (place?: string) => openBackupStorage(await withStoredAccess(context), place);
  const hasBackups = async () => (await readBackups(await open(from), context.castle.name)).length > 0;
  // Without --backup, --from may also name the backup.
  const isPlace =
    backup !== undefined ||
    (from?.endsWith(".age") === false && (await hasBackups().catch(ignoreFailure)) === true);
  const [place, wanted = "newest"] = isPlace ? [from, backup] : [undefined, from];
  const findNewest = async () => {
    const storage = await open(place);
    const read = await (place === undefined
      ? listUsualCopies(await withStoredAccess(context), store, run)
      : listOwnCopies(context, store, storage));
    const claim = resolveHeld(read.copies, name, present, { place: storage.description });
    const chosen = chooseNewest(context, read, claim);
    return { ...chosen, backup: `${storage.description}/${chosen.backup}` };
  };
  const newest = wanted === "newest" ? await findNewest() : undefined;
  const folder = place === undefined || wanted.includes("/") ? "" : `${(await open(place)).description}/`;
  const { backup: named = folder + wanted, foreignOrigin, outdated = [] } = newest ?? {};
  const opened = await createCopyReader(context, { store })(named);
  const { copies = [], definitions = [] } = opened ?? {};
  const held = copies.flatMap((copy) =>
    copy.backup === posix.basename(named) ? { ...copy, foreignOrigin } : [],
  );
  const fullName = resolveHeld(held, name, present, { place: posix.basename(named) });
  const source = known(held.find(({ claim, covers }) => claim === fullName || covers?.includes(fullName)));
  const loss = newest === undefined && describeLoss(known(chooseCopy(copies, known(opened).reader, source)));
  if (loss) context.report({ type: "warning", ...loss });
  return { backup: locateBackup(source), held, definitions, source, outdated };
}

/** Opens and returns the snapshots that the plan writes. */
export async function checkSources(
  { held }: ClaimBackup,
  effects: readonly Effect[],
): Promise<readonly HeldVolume[]> {
  const written = held.filter(({ snapshot }) =>
    effects.some((one) => one.kind === "restore-volume" && one.snapshot === snapshot),
  );
  for (const copy of written) await assertSnapshotsExist(copy.repository, [copy.snapshot]);
  return written;
}

function chooseNewest({ report }: CastleContext, { copies, reader }: ReadBackups, claim: string) {
  const chosen = known(chooseCopy(copies, reader, { claim }));
  for (const warning of explainChoice(chosen)) report({ type: "warning", ...warning });
  const { copy } = chosen;
  const outdated = copies.flatMap((one) =>
    one.backup === copy.backup && chooseCopy(copies, reader, one)?.copy.backup !== copy.backup
      ? one.claim
      : [],
  );
  return { backup: copy.backup, foreignOrigin: describeForeign(copy.origin, reader), outdated };
}

const SOURCE_HINT =
  "castle backup list shows the backups, and those of other clusters need --from, which takes a name from that list, a file or s3://BUCKET/KEY";

/** Returns NAMESPACE/CLAIM for a name that the user has typed. @throws CastleError volume/not-found */
export function resolveHeld(
  held: readonly HeldVolume[],
  name: string,
  present: readonly Claim[],
  { place, hint = SOURCE_HINT }: { readonly place: string; readonly hint?: string },
): string {
  const names = [...new Set(held.flatMap(({ claim, covers = [] }) => [claim, ...covers]))];
  const claims = names.map((claim) => parseHeldClaim({ claim }));
  const fullName = claims.some((claim) => claim.name === name)
    ? formatClaim(resolveClaim(name, [...claims, ...present]))
    : name;
  if (names.includes(fullName)) return fullName;
  throw new CastleError("volume/not-found", {
    message: `${place} contains no volume ${JSON.stringify(name)}${names.length === 0 ? "" : `, only ${names.join(", ")}`}`,
    hint,
  });
}
