import { access, constants, readFile } from "node:fs/promises";
import { z } from "zod";
import type { BackupVolumes } from "../../backup/contents.ts";
import { addStoredAccess, listWithinTimeout } from "../../context/backups.ts";
import type { CastleContext } from "../../context/context.ts";
import { openSecretStore } from "../../context/secret-store.ts";
import { ignoreFailure } from "../../errors/failure.ts";
import type { CastleRun } from "../../lifecycle/castle-run.ts";
import { homeOf } from "../../lifecycle/home.ts";
import type { Infrastructure } from "../../lifecycle/infrastructure.ts";
import { queryRunningCluster } from "../../lifecycle/infrastructure/cluster-access.ts";
import { abortAfter } from "../../support/abort-after.ts";
import { parseJson } from "../../support/json.ts";
import { writeFileAtomic } from "../../support/write-file.ts";
import {
  locatedVolumeShape,
  locateVolumes,
  type LocatedVolume,
  type VolumeList,
} from "../../volumes/locations.ts";

const recordShape = z.object({ at: z.string(), volumes: z.array(locatedVolumeShape) });

/** Milliseconds: the record must not delay a command whose cluster does not respond. */
const RECORD_TIMEOUT_MS = 2_000;

/** Saves where the volumes are, for a time when the API is down. If it is down now, the earlier record stays. */
export async function recordVolumes(
  run: Pick<CastleRun, "home" | "infrastructure" | "store" | "now" | "signal">,
): Promise<void> {
  const volumes = await queryRunningCluster(run, (api, signal) =>
    locateVolumes(api, abortAfter(signal, RECORD_TIMEOUT_MS)),
  ).catch(ignoreFailure);
  if (volumes !== undefined)
    await writeFileAtomic(run.home.volumes, JSON.stringify({ at: run.now().toISOString(), volumes }));
}

/** The same for a command that only reads, and so also works in a folder that it cannot write to. */
export async function updateVolumeRecord(
  context: CastleContext,
  infrastructure: Infrastructure,
): Promise<void> {
  const home = homeOf(context.folder, context.castle.name);
  const isWritable = await access(home.folder, constants.W_OK).then(
    () => true,
    () => false,
  );
  if (isWritable) await recordVolumes({ ...context, home, infrastructure, store: openSecretStore(context) });
}

/** This machine's record, and a backup's list, which may be newer. @param given instead of the newest backup's */
export async function recallVolumes(
  context: CastleContext,
  given?: VolumeList,
): Promise<readonly VolumeList[]> {
  const text = await readFile(homeOf(context.folder, context.castle.name).volumes, "utf8").catch(() => "");
  const { data } = recordShape.safeParse(parseJson(text));
  const record = data && { source: `the record of ${data.at}`, volumes: data.volumes };
  return [record, given ?? (await readNewestList(context))].filter((one) => one !== undefined);
}

/** A backup that was taken while the API was down has no list, so some earlier ones are read too. */
const READ_BACKUPS = 5;

async function readNewestList(context: CastleContext): Promise<VolumeList | undefined> {
  const listing = await listWithinTimeout(
    await addStoredAccess(context, openSecretStore(context)),
    READ_BACKUPS,
  );
  const backup =
    "backups" in listing ? listing.backups.find(({ volumes }) => volumes !== undefined) : undefined;
  return backup?.volumes && listBackupVolumes(backup.taken.toISOString(), backup.volumes);
}

/** A backup does not say where the volumes of other classes are, so any node may have them. */
export function listBackupVolumes(taken: string, { held, foreign }: BackupVolumes): VolumeList {
  return {
    source: `the backup of ${taken}`,
    volumes: [
      ...held.map(({ claim, node }): LocatedVolume => ({ claim, place: "data-disk", copies: [[node]] })),
      ...foreign.map(({ claim }): LocatedVolume => ({ claim, place: "nodes" })),
    ],
  };
}

/** Each claim as the first list that has it describes it. */
export function mergeVolumeLists(lists: readonly VolumeList[]): readonly LocatedVolume[] {
  return lists.flatMap(({ volumes }, index) => {
    const earlier = new Set(lists.slice(0, index).flatMap((one) => one.volumes.map(({ claim }) => claim)));
    return volumes.filter(({ claim }) => !earlier.has(claim));
  });
}
