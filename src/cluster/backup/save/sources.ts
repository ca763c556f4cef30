import { Nodes } from "../../../clients/kubernetes/model/core.ts";
import { isReady } from "../../../clients/kubernetes/model/meta.ts";
import { find, list } from "../../../clients/kubernetes/model/read.ts";
import { PersistentVolumeClaims } from "../../../clients/kubernetes/model/storage.ts";
import { volumePath } from "../../../manifests/platform/storage/layout.ts";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { ignoreFailure, isFailure } from "../../../support/errors/failure.ts";
import { findFolder } from "../../volumes/foreign.ts";
import { volumeShape } from "../../../formats/secrets/external-volumes.ts";
import { readInventory } from "../../volumes/inventory.ts";
import { type Bind, runInMover } from "../../volumes/mover.ts";
import { listPersistentVolumes, selectByClaim } from "../../volumes/persistent-volumes.ts";
import type { Births, HeldVolume, SavedClaim } from "../../../formats/backup/contents.ts";
import { nameFolder } from "../volumes/backup-lock.ts";
import { describeClaim } from "../volumes/claims/checked-mark.ts";
import { assertOutsideKubelet, type Mounted, mountClaim, runOnVolume } from "../volumes/claims/mounts.ts";
import {
  type ClaimRun,
  findEarlier,
  lacksFolder,
  MOUNT_TIMEOUT_MS,
  snapshotFiles,
} from "../volumes/claims/snapshot-claims.ts";
import { HOST } from "../volumes/claims/temporary-pods.ts";
import { inspectContent, listNestedPaths, RESERVED } from "../volumes/claims/volume-content.ts";
import { Watcher } from "../volumes/point-in-time/watcher.ts";
import { isFileShare } from "../volumes/selection.ts";
import { parseHeldClaim } from "../restore/place-volumes.ts";
import { takeSnapshot } from "../volumes/take-snapshot.ts";
import { exposeChanges, flushWrites } from "./changed-files.ts";
import { openOrphanedFolder } from "./orphaned-source.ts";
import type { ClaimToSave } from "./save-request.ts";

/** A volume that can be read before and after its pods have stopped. */
export interface Source {
  readonly claim: string;
  readonly node: string;
  /** The space that it takes on its disk. */
  readonly bytes: number;
  readonly readRunning: (run: ClaimRun) => Promise<HeldVolume>;
  readonly readStopped: (run: ClaimRun) => Promise<HeldVolume>;
}

/**
 * @param needsFiles an empty volume counts as none
 * @returns undefined if there is no data to save
 * @throws CastleError volume/…, kubernetes/…
 */
export function openSource(
  run: ClaimRun,
  { claim, definition, isWaiting, orphan }: ClaimToSave,
  needsFiles: boolean,
): Promise<Source | undefined> {
  if (orphan !== undefined) return openOrphanedFolder(run, claim, orphan);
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
  const { disk, filled } = disks.find(({ node }) => node === folder?.node) ?? {};
  if (folder === undefined || disk === undefined) {
    const message = inventory.unreadable[0]?.error.message ?? unreachable.find(isCandidate)?.reason;
    if (message !== undefined) throw new CastleError("volume/unreachable", { message });
    return undefined;
  }
  const onDisk = (script: string, args: readonly string[]) =>
    runInMover(api, { node: folder.node, script, args, env: { FOLDER: volumePath(claim) }, signal });
  const births = await readBirths(run, folder.node, {
    source: HOST + volumePath(claim),
    target: volumePath(claim),
  });
  const read = async (reading: ClaimRun, flags: readonly string[]) => ({
    ...(await takeSnapshot(reading, folder, [...flags, volumePath(claim)])),
    disk,
    births,
    filledAt: filled?.get(nameFolder(claim)),
    diskBytes: folder.bytes,
  });
  const started = await flushWrites(onDisk);
  return {
    claim: name,
    node: folder.node,
    bytes: folder.bytes ?? 0,
    readRunning: (reading) => read(reading, []),
    readStopped: async (reading) => read(reading, await exposeChanges(onDisk, started)),
  };
}

/** Without it, a volume that was wiped before its save would count as intact once castle has filled the next one. */
async function readBirths(
  { pods }: ClaimRun,
  node: string,
  bind: Bind,
  nested?: readonly string[],
): Promise<Births | undefined> {
  const watcher = await Watcher.open(pods, node, bind).catch(ignoreFailure);
  const listing = watcher?.request("begin", { excluded: RESERVED, nested }).finally(() => watcher.close());
  return (await listing?.catch(ignoreFailure))?.births;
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
  // The kubelet resolves the path of a `local` volume, which may be a device, so only mounting that shows what it has.
  const folder = volume && "hostPath" in volume.spec ? findFolder(volume) : undefined;
  const earlier = findEarlier(run, name)?.node;
  const node =
    folder === undefined
      ? (definition.node ?? earlier)
      : await locateFolder(run, folder, definition, earlier);
  if (folder !== undefined && node === undefined) return undefined;
  // In a writable volume, `inspectContent` first completes what an interrupted restore has begun.
  const mount = (on: string | undefined) =>
    mountClaim(pods, {
      claim,
      node: on,
      isWritable: isWaiting,
      timeout: MOUNT_TIMEOUT_MS,
      isHopeless: lacksFolder,
    });
  const first = await mount(node).catch((error: unknown) => {
    if (isFailure(error) && lacksFolder(error.message)) return undefined;
    throw error;
  });
  if (first === undefined) return undefined;
  if ((isWaiting || needsFiles) && !(await inspectContent(run, first)).hasData) return undefined;
  const onVolume = ({ via, ...mounted }: Mounted) => {
    const writable = { ...mounted, via: { ...via, bind: { ...via.bind, isWritable: true } } };
    return (script: string, args: readonly string[]) => runOnVolume(run, writable, script, args);
  };
  const births = isFileShare(first.volume.spec)
    ? undefined
    : await readBirths(run, first.node, first.via.bind, await listNestedPaths(run, first));
  const started = await flushWrites(onVolume(first));
  const readStopped: Source["readStopped"] = async (reading) => {
    const mounted = first.isBorrowed ? await mount(first.node) : first;
    const held = await snapshotFiles(reading, mounted, await exposeChanges(onVolume(mounted), started));
    const request = await find(api, PersistentVolumeClaims, { ...claim, signal });
    return { ...held, ...(request && describeClaim(request, held.disk)), births };
  };
  return {
    claim: name,
    node: first.node,
    bytes: 1024 * Number(await runOnVolume(run, first, MEASURE)),
    readRunning: (reading) => snapshotFiles(reading, first),
    readStopped,
  };
}

const DESCRIBE_FOLDER = 'if [ -e "$1" ]; then echo folder; find "$1" -mindepth 1 -maxdepth 1 | head -n 1; fi';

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
  const nodes = await list(api, Nodes, { signal });
  const own = nodes.filter(({ metadata }) => metadata.name === definition.node);
  if (!own.every(isReady))
    throw new CastleError("volume/unreachable", { message: `Its node ${definition.node} is not Ready` });
  const candidates = (own.length > 0 ? own : nodes.filter(isReady))
    .map(({ metadata }) => metadata.name)
    .toSorted((one, other) => Number(other === earlier) - Number(one === earlier));
  let empty: string | undefined;
  for (const node of candidates) {
    await assertOutsideKubelet(pods, node, folder);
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
