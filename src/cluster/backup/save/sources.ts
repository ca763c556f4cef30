import { Nodes } from "../../../clients/kubernetes/model/core.ts";
import { isReady } from "../../../clients/kubernetes/model/meta.ts";
import { find, list } from "../../../clients/kubernetes/model/read.ts";
import { PersistentVolumeClaims } from "../../../clients/kubernetes/model/storage.ts";
import { volumePath } from "../../../manifests/platform/storage/layout.ts";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { findFolder, volumeShape } from "../../volumes/foreign.ts";
import { readInventory } from "../../volumes/inventory.ts";
import { runInMover } from "../../volumes/mover.ts";
import { listPersistentVolumes, selectByClaim } from "../../volumes/persistent-volumes.ts";
import type { HeldVolume, SavedClaim } from "../files/contents.ts";
import { findRestoredSnapshot } from "../volumes/claims/checked-mark.ts";
import { mountClaim, runOnVolume } from "../volumes/claims/mounts.ts";
import {
  type ClaimRun,
  findEarlier,
  MOUNT_TIMEOUT_MS,
  snapshotFiles,
} from "../volumes/claims/snapshot-claims.ts";
import { HOST } from "../volumes/claims/temporary-pods.ts";
import { inspectContent } from "../volumes/claims/volume-content.ts";
import { parseHeldClaim } from "../volumes/restore-plan.ts";
import { takeSnapshot } from "../volumes/snapshot-volumes.ts";
import type { ClaimToSave } from "./save-request.ts";

/** A volume that can be read several times, also after its pods have stopped. */
export interface Source {
  readonly claim: string;
  /** The space that it takes on its disk. */
  readonly bytes: number;
  readonly read: (run: ClaimRun) => Promise<HeldVolume>;
}

/**
 * @param needsFiles an empty volume counts as none
 * @returns undefined if there is no data to save
 * @throws CastleError volume/…, kubernetes/…
 */
export function openSource(
  run: ClaimRun,
  { claim, definition, isWaiting }: ClaimToSave,
  needsFiles: boolean,
): Promise<Source | undefined> {
  return definition === undefined || definition.place === "data-disk"
    ? openDiskFolder(run, claim)
    : openClaim(run, definition, { claim, isWaiting, needsFiles });
}

async function openDiskFolder(run: ClaimRun, name: string): Promise<Source | undefined> {
  const { api, disks, unreachable, signal } = run;
  const claim = parseHeldClaim({ claim: name });
  const [bound] = selectByClaim(await listPersistentVolumes(api, signal), claim);
  const isCandidate = ({ node }: { readonly node: string }) => node === (bound?.node ?? node);
  const nodes = disks.filter(isCandidate).map(({ node }) => node);
  const inventory = await readInventory(api, { nodes, measure: true, signal });
  const [folder] = inventory.disks.flatMap(({ volumes }) => selectByClaim(volumes, claim));
  const disk = disks.find(({ node }) => node === folder?.node)?.disk;
  if (folder === undefined || disk === undefined) {
    const message = inventory.unreadable[0]?.error.message ?? unreachable.find(isCandidate)?.reason;
    if (message !== undefined) throw new CastleError("volume/unreachable", { message });
    return undefined;
  }
  const read: Source["read"] = async (reading) => ({
    ...(await takeSnapshot(reading, folder, [volumePath(claim)])),
    disk,
    diskBytes: folder.bytes,
  });
  return { claim: name, bytes: folder.bytes ?? 0, read };
}

interface ClaimOptions extends Omit<ClaimToSave, "definition"> {
  readonly needsFiles: boolean;
}

/** `du` may see files vanish. */
const MEASURE = 'du -sk "$VOLUME" 2>/dev/null | cut -f1';

async function openClaim(
  run: ClaimRun,
  definition: SavedClaim,
  { claim: name, isWaiting, needsFiles }: ClaimOptions,
): Promise<Source | undefined> {
  const { api, pods, signal } = run;
  const claim = parseHeldClaim({ claim: name });
  if (definition.claim.spec.volumeName === undefined) return undefined;
  const volume = volumeShape.safeParse(definition.volume).data;
  const folder = volume && findFolder(volume);
  const earlier = findEarlier(run, name)?.node;
  const node =
    folder === undefined
      ? (definition.node ?? earlier)
      : await locateFolder(run, folder, definition, earlier);
  if (folder !== undefined && node === undefined) return undefined;
  // In a writable volume, `inspectContent` first completes what an interrupted restore has begun.
  const mount = (on: string | undefined) =>
    mountClaim(pods, { claim, node: on, isWritable: isWaiting, timeout: MOUNT_TIMEOUT_MS });
  let mounted = await mount(node);
  if ((isWaiting || needsFiles) && !(await inspectContent(run, mounted)).hasData) return undefined;
  let isFirst = true;
  const read: Source["read"] = async (reading) => {
    if (!isFirst && mounted.isBorrowed) mounted = await mount(mounted.node);
    isFirst = false;
    const held = await snapshotFiles(reading, mounted, undefined);
    const request = await find(api, PersistentVolumeClaims, { ...claim, signal });
    const restoredFrom = request && findRestoredSnapshot(request, held.disk);
    return { ...held, claimUid: request?.metadata.uid || undefined, restoredFrom };
  };
  return { claim: name, bytes: 1024 * Number(await runOnVolume(run, mounted, MEASURE)), read };
}

const DESCRIBE_FOLDER = 'if [ -d "$1" ]; then echo folder; find "$1" -mindepth 1 -maxdepth 1 | head -n 1; fi';

/**
 * The node that has the folder; undefined if none has. Without a node affinity and without a pod, any node may have it.
 * @param earlier the node on which it was last backed up
 */
async function locateFolder(
  { api, pods, signal }: ClaimRun,
  folder: string,
  definition: SavedClaim,
  earlier: string | undefined,
): Promise<string | undefined> {
  const ready = (await list(api, Nodes, { signal })).filter(isReady).map(({ metadata }) => metadata.name);
  const candidates = ready.includes(definition.node ?? "")
    ? ready.filter((node) => node === definition.node)
    : ready.toSorted((one, other) => Number(other === earlier) - Number(one === earlier));
  let empty: string | undefined;
  for (const node of candidates) {
    const via = { pod: await pods.provideMover(node) };
    const found = await runInMover(api, {
      node,
      via,
      script: DESCRIBE_FOLDER,
      args: [HOST + folder],
      signal,
    });
    const [isFolder, hasEntries] = found.split("\n");
    if (hasEntries) return node;
    if (isFolder) empty ??= node;
  }
  return empty;
}
