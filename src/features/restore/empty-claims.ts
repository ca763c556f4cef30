import type { Manifest } from "../../formats/backup/contents.ts";
import type { Keys } from "../../clients/etcd/history.ts";
import { createSnapshotApi } from "../../clients/etcd/objects.ts";
import { ignoreFailure, isFailure } from "../../support/errors/failure.ts";
import { Nodes } from "../../clients/kubernetes/model/core.ts";
import { list } from "../../clients/kubernetes/model/read.ts";
import type { CastleRun } from "../../cluster/infrastructure/castle-run.ts";
import { readInterruptedRestore } from "../../cluster/infrastructure/ledger/unfinished.ts";
import type { NodeClients } from "../../cluster/infrastructure/node-clients.ts";
import type { TalosClient } from "../../clients/talos/client.ts";
import { listNodeFolder, readNodeFile } from "../../clients/talos/files.ts";
import { getService } from "../../clients/talos/services.ts";
import { findFolder, listForeignVolumes, PROXMOX_DRIVER } from "../../cluster/volumes/foreign.ts";
import { isLostWith, locateVolumes } from "../../cluster/volumes/locations.ts";
import type { LocatedVolume } from "../../formats/home/volume-record.ts";
import { listBackupVolumes } from "../../cluster/backup/loss/volume-record.ts";
import type { StorageCheck } from "./storage/check-storage.ts";
import { type RestoreTargets, selectByState } from "./survey-nodes.ts";

/** Where the volumes' data was when a backup was taken. */
export interface VolumeLayout {
  readonly volumes: readonly LocatedVolume[];
  /** More about each volume outside the data disks, by its name. */
  readonly folders: ReadonlyMap<
    string | undefined,
    {
      readonly path: unknown;
      readonly hasAffinity: boolean;
      readonly isReleased?: boolean;
      readonly isProxmoxDisk?: boolean;
    }
  >;
  /** By the name of the node. Talos generates another ID after a reset. */
  readonly machineIds: ReadonlyMap<string, string>;
}

/** Reads it from the snapshot. If the objects are encrypted there, only the manifest's list of claims is known. */
export async function readLayout(
  keys: Keys,
  manifest: Pick<Manifest, "taken" | "volumes">,
  signal: AbortSignal,
): Promise<VolumeLayout> {
  const api = createSnapshotApi(keys);
  const [located, foreign = [], nodes = []] = await Promise.all([
    locateVolumes(api, signal).catch(ignoreFailure),
    listForeignVolumes(api, signal).catch(ignoreFailure),
    list(api, Nodes, { signal }).catch(ignoreFailure),
  ]);
  const volumes =
    located ?? (manifest.volumes && listBackupVolumes(manifest.taken, manifest.volumes).volumes);
  const ephemeral =
    manifest.volumes?.foreign.filter(({ reason }) => reason === "it is deleted with its pod") ?? [];
  return {
    volumes: (volumes ?? []).filter(({ claim }) => ephemeral.every((one) => one.claim !== claim)),
    folders: new Map(
      foreign.map(({ name, object }) => [
        name,
        {
          path: findFolder(object),
          hasAffinity: object.spec.nodeAffinity !== undefined,
          isReleased: object.status?.phase === "Released",
          isProxmoxDisk: object.spec.csi?.driver === PROXMOX_DRIVER,
        },
      ]),
    ),
    machineIds: new Map(nodes.map(({ metadata, status }) => [metadata.name, status.nodeInfo.machineID])),
  };
}

/** The claimed volumes whose data only the nodes have. */
function listNodeClaims({ volumes }: VolumeLayout): readonly LocatedVolume[] {
  return volumes.filter(({ place, claim }) => place === "nodes" && claim !== "unclaimed");
}

function listGoneNodes(layout: VolumeLayout, { nodes, wipes }: RestoreTargets): string[] {
  return [
    ...selectByState(nodes, "missing", "empty").map(({ name }) => name),
    ...[...wipes].flatMap(([name, partitions]) => (partitions.includes("EPHEMERAL") ? name : [])),
    ...[...layout.machineIds.keys()].filter((name) => nodes.every(({ node }) => node.name !== name)),
  ];
}

/** The part of `findEmptyClaims` that asks no node. */
export function listOrphanedClaims(layout: VolumeLayout, targets: RestoreTargets): readonly string[] {
  const gone = listGoneNodes(layout, targets);
  return listNodeClaims(layout)
    .flatMap((volume) => (isLostWith(volume, gone) ? volume.claim : []))
    .toSorted();
}

/** The claims that come back with etcd, although their data is gone: its nodes are new or wiped, or its folder was deleted. */
export async function findEmptyClaims(
  run: Pick<CastleRun, "signal" | "store">,
  clients: NodeClients,
  layout: VolumeLayout,
  { nodes, wipes, isEmpty }: RestoreTargets & Pick<StorageCheck, "isEmpty">,
): Promise<readonly string[]> {
  const { signal } = run;
  const volumes = listNodeClaims(layout);
  if (volumes.length === 0) return [];
  const configured = selectByState(nodes, "configured");
  const gone = listGoneNodes(layout, { nodes, wipes });
  for (const node of configured) {
    const former = layout.machineIds.get(node.name) ?? "";
    const id = await readNodeFile(await clients.trusted(node), "/etc/machine-id", { signal }).catch(
      ignoreFailure,
    );
    if (former !== "" && id !== undefined && id.trim() !== former) gone.push(node.name);
  }
  const earlier = (await readInterruptedRestore(run))?.emptyClaims ?? [];
  const claims = new Set<string>();
  for (const volume of volumes) {
    const { path, hasAffinity = false } = layout.folders.get(volume.volume) ?? {};
    const candidates = configured.filter(({ name }) => volume.copies?.flat().includes(name));
    const lacking: string[] = [];
    for (const node of candidates)
      if (typeof path === "string" && (await isMissing(await clients.trusted(node), path, signal)))
        lacking.push(node.name);
    // An affinity may allow nodes that never had the folder.
    const without = hasAffinity && lacking.length < candidates.length ? gone : [...gone, ...lacking];
    if (earlier.includes(volume.claim) || (isEmpty.get(volume.claim) ?? isLostWith(volume, without)))
      claims.add(volume.claim);
  }
  return [...claims].toSorted();
}

async function isMissing(client: TalosClient, folder: string, signal: AbortSignal): Promise<boolean> {
  // A node that is booting has not mounted all of its disks.
  if ((await getService(client, "kubelet", { signal }).catch(ignoreFailure))?.state !== "Running")
    return false;
  try {
    await listNodeFolder(client, folder, { signal });
    return false;
  } catch (error) {
    if (!isFailure(error)) throw error;
    return error.message.includes("no such file or directory");
  }
}

export function formatEmptyClaims(claims: readonly string[]): readonly string[] {
  if (claims.length === 0) return [];
  return [
    `These claims start empty or cannot be mounted, unless another node or disk has their data: ${claims.join(", ")}. The restore does not bring it back, and nodes or folders where it was expected are new or gone.`,
  ];
}
