import { list } from "../../../clients/kubernetes/model/read.ts";
import { StorageClasses } from "../../../clients/kubernetes/model/storage.ts";
import { STORAGE_CLASS, volumePath } from "../../../manifests/platform/storage/layout.ts";
import { sha256 } from "../../../support/sha256.ts";
import { describeOrphanedFolder, type OrphanedFolder } from "../../infrastructure/effects.ts";
import { runInMover } from "../../volumes/mover.ts";
import { DEFAULT_CLASS } from "../../volumes/storage-class.ts";
import type { ClaimRun } from "../volumes/claims/snapshot-claims.ts";
import { HOST } from "../volumes/claims/temporary-pods.ts";
import { escapePattern } from "../volumes/restic.ts";
import { parseHeldClaim } from "../restore/place-volumes.ts";
import { takeSnapshot } from "../volumes/take-snapshot.ts";
import type { Source } from "./sources.ts";

const MEASURE = `find "$VOLUME" -mindepth 1 -maxdepth 1 "$@" -exec du -sk {} + | awk '{ sum += $1 } END { printf "%.0f", sum }'`;

/** Reads a folder of a node as if it were the volume of this claim, so that it can be restored to one. */
export async function openOrphanedFolder(
  run: ClaimRun,
  name: string,
  orphan: OrphanedFolder,
): Promise<Source> {
  const { api, pods, signal } = run;
  const { node, folder, except } = orphan;
  const claim = parseHeldClaim({ claim: name });
  const target = volumePath(claim);
  const via = { pod: await pods.provideMover(node), bind: { source: HOST + folder, target } };
  const args = except === undefined ? [] : ["!", "-type", "d"];
  const [kibibytes, classes] = await Promise.all([
    runInMover(api, { node, via, script: MEASURE, args, signal }),
    list(api, StorageClasses, { signal }),
  ]);
  const preferred =
    classes.find(({ metadata }) => metadata.annotations[DEFAULT_CLASS] === "true") ?? classes[0];
  const excludes = (except ?? []).map((entry) => `--exclude=${target}/${escapePattern(entry)}`);
  const read: Source["readRunning"] = async (reading) => ({
    ...(await takeSnapshot(reading, { claim, node, via }, [...excludes, target])),
    disk: sha256(describeOrphanedFolder(orphan)).slice(0, 32),
    source: { storageClass: preferred?.metadata.name ?? STORAGE_CLASS, method: "files" },
  });
  return { claim: name, node, bytes: 1024 * Number(kibibytes), readRunning: read, readStopped: read };
}
