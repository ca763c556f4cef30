import { posix } from "node:path";
import type { BackupStorage } from "../../../clients/storage/storage.ts";
import type { Secret } from "../../../support/secret.ts";
import { type VolumeRepository, assertRepositoryOpens, selectKey } from "../volumes/repository.ts";
import type { CastleRun } from "../../infrastructure/castle-run.ts";
import { reachFromPods } from "../../infrastructure/infrastructure.ts";
import type { BackupContents, HeldVolume } from "../../../formats/backup/contents.ts";
import { splitKeys } from "../../../clients/secrets/former-keys.ts";
import { volumePath } from "../../../manifests/platform/storage/layout.ts";
import { parseHeldClaim } from "./place-volumes.ts";
import { damagedError } from "../../../clients/etcd/integrity.ts";

/** The volumes' repository in that storage, for use from the cluster's movers. */
export async function openVolumeRepository(
  { castle, infrastructure }: Pick<CastleRun, "castle" | "infrastructure">,
  storage: BackupStorage,
  key: Secret,
): Promise<VolumeRepository> {
  await infrastructure.provideMoverImage?.();
  const { location } = storage;
  const podEndpoint =
    "s3" in location ? await reachFromPods(infrastructure, location.s3.endpoint) : undefined;
  return { storage, castle: castle.name, key, podEndpoint };
}

/**
 * Opens the repository next to a backup with the key inside that backup, and checks that it has these snapshots.
 * @throws CastleError as `assertRepositoryOpens`
 */
export async function openRestoreSource(
  storage: BackupStorage,
  { manifest, secrets }: BackupContents,
  volumes: readonly HeldVolume[],
): Promise<VolumeRepository> {
  const key = secrets.get("volumes-key");
  if (key === undefined) {
    throw damagedError(`The backup taken at ${manifest.taken} lists volumes, but lacks their key`);
  }
  const place = { storage, castle: manifest.castle };
  // A copy of the repository may be from before a rotation.
  const repository = {
    ...place,
    key: await selectKey(place, [key, ...splitKeys(secrets.get("former-volumes-keys"))]),
  };
  await assertRepositoryOpens(
    repository,
    volumes.map(({ snapshot }) => snapshot),
  );
  return repository;
}

/**
 * restic's arguments that create PARENT/CLAIM with its own owner and mode. Without a lock, neither a stale one nor a
 * read-only place stops a restore. The target may refuse another machine's SELinux labels.
 */
export function buildRestoreArguments(
  volume: Pick<HeldVolume, "claim" | "snapshot">,
  parent: string,
): readonly string[] {
  const snapshot = `${volume.snapshot}:${posix.dirname(volumePath(parseHeldClaim(volume)))}`;
  return [
    "restore",
    snapshot,
    "--target",
    parent,
    "--sparse",
    "--no-lock",
    "--exclude-xattr=security.selinux",
  ];
}
