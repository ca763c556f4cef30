import type { BackupStorage } from "../files/storage/storage.ts";
import type { Secret } from "../../../support/secret.ts";
import type { VolumeRepository } from "../volumes/repository.ts";
import type { CastleRun } from "../../infrastructure/castle-run.ts";
import { reachFromPods } from "../../infrastructure/infrastructure.ts";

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
