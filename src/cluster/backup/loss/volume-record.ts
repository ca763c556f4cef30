import { access, constants, readFile } from "node:fs/promises";
import type { BackupVolumes } from "../../../formats/backup/contents.ts";
import { listWithinTimeout } from "../find-backups.ts";
import type { CastleContext } from "../../context/context.ts";
import { openSecretStore } from "../../secrets/secret-store.ts";
import { ignoreFailure } from "../../../support/errors/failure.ts";
import type { CastleRun } from "../../infrastructure/castle-run.ts";
import { homeOf } from "../../../formats/home/paths.ts";
import { queryRunningCluster } from "../../infrastructure/cluster-access.ts";
import type { Infrastructure } from "../../infrastructure/infrastructure.ts";
import { abortAfter } from "../../../support/abort-after.ts";
import { parseJson } from "../../../support/json.ts";
import { writeFileAtomic } from "../../../support/write-file.ts";
import { STORAGE_CLASS } from "../../../manifests/platform/storage/layout.ts";
import {
  type LocatedVolume,
  volumeRecordShape,
  type VolumeRecord,
} from "../../../formats/home/volume-record.ts";
import { locateVolumes, type VolumeList } from "../../volumes/locations.ts";
import { examineFolders } from "../save/examine-folders.ts";
import { queryInventory } from "./inventory.ts";

type RecordRun = Pick<CastleRun, "home" | "infrastructure" | "store" | "now" | "signal">;

/** Milliseconds: the record must not delay a command whose cluster does not respond. */
const RECORD_TIMEOUT_MS = 2_000;

/** Saves where the volumes are, for a time when the API is down. If it is down now, the earlier record stays. */
export async function recordVolumes(run: RecordRun): Promise<void> {
  const volumes = await queryRunningCluster(run, (api, signal) =>
    locateVolumes(api, abortAfter(signal, RECORD_TIMEOUT_MS)),
  ).catch(ignoreFailure);
  if (volumes !== undefined) await writeRecord(run, { at: run.now().toISOString(), volumes });
}

/** The same before all nodes shut down. The record has no place for other folders, so it is final only if there are none. */
export async function recordStop(run: CastleRun): Promise<void> {
  const { inventory } = await queryInventory(run);
  if (inventory === undefined) return;
  const everything = new Map(run.castle.nodes.map(({ name }) => [name, []]));
  const { orphans, unsaved } = await examineFolders(run, everything, inventory);
  const isFinal = orphans.length + unsaved.length === 0 && inventory.folders.every((one) => one.isExcluded);
  const record = { at: run.now().toISOString(), volumes: inventory.volumes };
  await writeRecord(run, isFinal ? { ...record, state: "stopped" } : record);
}

/** Lets a command that is interrupted during a wipe of all nodes go on, although it can no longer ask the cluster. */
export async function recordWipe(run: RecordRun): Promise<void> {
  const { at = run.now().toISOString(), volumes = [] } = (await readRecord(run.home)) ?? {};
  await writeRecord(run, { at, volumes, state: "wiped" });
}

export async function readRecordedState(context: CastleContext): Promise<VolumeRecord["state"]> {
  return (await readRecord(homeOf(context.folder, context.castle.name)))?.state;
}

async function readRecord(home: CastleRun["home"]): Promise<VolumeRecord | undefined> {
  return volumeRecordShape.safeParse(parseJson(await readFile(home.volumes, "utf8").catch(() => ""))).data;
}

function writeRecord({ home }: RecordRun, record: VolumeRecord): Promise<void> {
  return writeFileAtomic(home.volumes, JSON.stringify(record));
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

/** This machine's record and a backup's list, the newer one first. @param given instead of the newest backup's */
export async function recallVolumes(
  context: CastleContext,
  given?: VolumeList,
): Promise<readonly VolumeList[]> {
  const data = await readRecord(homeOf(context.folder, context.castle.name));
  return [data && { source: "record" as const, ...data }, given ?? (await readNewestList(context))]
    .filter((one) => one !== undefined)
    .toSorted((one, other) => Date.parse(other.at) - Date.parse(one.at));
}

/** A backup that was taken while the API was down has no list, so some earlier ones are read too. */
const READ_BACKUPS = 5;

async function readNewestList(context: CastleContext): Promise<VolumeList | undefined> {
  const listing = await listWithinTimeout(context, READ_BACKUPS);
  if ("unreachable" in listing) {
    const message = `The volumes in the newest backup are unknown: ${listing.unreachable}`;
    context.report({ type: "warning", message, hint: "castle backup list" });
    return undefined;
  }
  const backup = listing.backups.find(
    ({ volumes }) =>
      volumes && (volumes.withoutApi !== true || volumes.foreign.length + volumes.missing.length > 0),
  );
  return backup?.volumes && listBackupVolumes(backup.taken.toISOString(), backup.volumes);
}

/** A backup does not say where the volumes of other classes are, so any node may have them. */
export function listBackupVolumes(taken: string, { held, foreign, missing }: BackupVolumes): VolumeList {
  return {
    source: "backup",
    at: taken,
    volumes: [
      ...held.flatMap(({ claim, node, source, covers = [] }): LocatedVolume[] =>
        source === undefined
          ? [{ claim, place: "data-disk", copies: [[node]] }]
          : [claim, ...covers].map((name) => locate(name, source.storageClass)),
      ),
      ...foreign.map(({ claim, storageClass }) => locate(claim, storageClass)),
      ...missing.flatMap(({ claim, storageClass }) =>
        claim === undefined || storageClass === undefined ? [] : locate(claim, storageClass),
      ),
    ],
  };
}

/** Merges two lists, and prefers the newer one. An entry with only a storage class is completed from the older list. */
export function mergeVolumeLists(lists: readonly VolumeList[]): readonly LocatedVolume[] {
  const [newer = [], older = []] = lists.map(({ volumes }) => volumes);
  const complete = (volume: LocatedVolume): LocatedVolume => {
    if (volume.volume !== undefined || volume.copies !== undefined) return volume;
    const [same, ...others] = older.filter(
      ({ claim, storageClass }) => claim === volume.claim && storageClass === volume.storageClass,
    );
    // Replicas may have moved since.
    return same?.isProvisioned !== true || others.length > 0 ? volume : { ...same, copies: undefined };
  };
  return [...newer.map(complete), ...older.filter(({ claim }) => newer.every((one) => one.claim !== claim))];
}

function locate(claim: string, storageClass: string): LocatedVolume {
  return {
    claim,
    storageClass,
    place: storageClass === STORAGE_CLASS ? "data-disk" : "nodes",
  };
}
