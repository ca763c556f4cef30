import type { KubernetesApi } from "../../../clients/kubernetes/api.ts";
import { list } from "../../../clients/kubernetes/model/read.ts";
import {
  type PersistentVolumeClaim,
  PersistentVolumeClaims,
} from "../../../clients/kubernetes/model/storage.ts";
import { type Consumer, listConsumers } from "../../volumes/consumers.ts";
import { type Hold, listHolds } from "./holds.ts";
import {
  type Inventory,
  type InventoryOptions,
  type VolumeFolder,
  readInventory,
} from "../../volumes/inventory.ts";
import {
  type Area,
  type Claim,
  STORAGE_CLASS,
  type VolumeLocation,
} from "../../../manifests/platform/storage/layout.ts";
import { listMovers } from "../../volumes/mover.ts";
import { isSameClaim, resolveClaim, uniqueClaims } from "../../volumes/names.ts";
import { listPersistentVolumes } from "../../volumes/persistent-volumes.ts";

/** What the disks and the cluster have for each claim's name. */
export interface Overview extends Inventory {
  readonly claims: readonly {
    readonly claim: Claim;
    readonly requested: string;
    readonly isBound: boolean;
  }[];
  /** The claims that are not on the data disks. */
  readonly otherClaims?: readonly PersistentVolumeClaim[];
  readonly bindings: readonly VolumeLocation[];
  readonly consumers: readonly Consumer[];
  readonly holds: readonly Hold[];
}

/** One claim's part of an overview. */
export interface Volume extends Readonly<Record<Area, readonly VolumeFolder[]>> {
  readonly claim: Claim;
  readonly state: "in-use" | "unused" | "no-claim" | "pending" | "unfinished" | "missing" | "unknown";
  /** Undefined if there is no PersistentVolumeClaim. */
  readonly requested: string | undefined;
  /** Where its PersistentVolume points. */
  readonly boundNode: string | undefined;
  readonly pods: readonly string[];
  readonly hold: Hold | undefined;
}

/** Also reads the disks of running nodes that the spec no longer has. */
export async function readOverview(api: KubernetesApi, options: InventoryOptions): Promise<Overview> {
  const { signal } = options;
  const movers = await listMovers(api, signal);
  const nodes = [...new Set([...options.nodes, ...movers.map(({ node }) => node)])];
  const [inventory, objects, bindings, consumers, holds] = await Promise.all([
    readInventory(api, { ...options, nodes }),
    list(api, PersistentVolumeClaims, { signal }),
    listPersistentVolumes(api, signal),
    listConsumers(api, signal),
    listHolds(api, signal),
  ]);
  const claims = objects.filter(isOwn).map(({ metadata, spec }) => ({
    claim: { namespace: metadata.namespace, name: metadata.name },
    requested: spec.resources.requests.storage,
    isBound: spec.volumeName !== undefined,
  }));
  const otherClaims = objects.filter((object) => !isOwn(object));
  return { ...inventory, claims, otherClaims, bindings, consumers, holds };
}

/** A claim may get the default class although it names a volume of the user's own. */
function isOwn({ spec }: PersistentVolumeClaim): boolean {
  return spec.storageClassName === STORAGE_CLASS && (spec.volumeName ?? "pvc-").startsWith("pvc-");
}

export function listVolumes(overview: Overview): readonly Volume[] {
  return listClaims(overview).map((claim) => describeVolume(overview, claim));
}

/** @throws as `resolveClaim`, and the error of the volume's disk if that cannot be read */
export function findVolume(overview: Overview, name: string): Volume {
  const volume = describeVolume(overview, resolveClaim(name, listClaims(overview)));
  const unreadable = overview.unreadable.find(({ node }) => node === volume.boundNode);
  if (unreadable !== undefined) throw unreadable.error;
  return volume;
}

export function listFolders({ incoming, replaced, volumes }: Pick<Volume, Area>): readonly VolumeFolder[] {
  return [...incoming, ...replaced, ...volumes];
}

function listClaims({ disks, claims, bindings, holds }: Overview): readonly Claim[] {
  return uniqueClaims(
    [...disks.flatMap(listFolders), ...claims, ...bindings, ...holds].map(({ claim }) => claim),
  );
}

function describeVolume(overview: Overview, claim: Claim): Volume {
  const matches = (one: { readonly claim: Claim }) => isSameClaim(one.claim, claim);
  const select = (area: Area) => overview.disks.flatMap((disk) => disk[area].filter(matches));
  const [volumes, incoming, replaced] = [select("volumes"), select("incoming"), select("replaced")];
  const object = overview.claims.find(matches);
  const boundNode = overview.bindings.find(matches)?.node;
  const hold = overview.holds.find(matches);
  // A claim of another class may have taken the name. Its pods do not use this data.
  const pods =
    object === undefined ? [] : [...new Set(overview.consumers.filter(matches).map(({ pod }) => pod))];
  const findState = (): Volume["state"] => {
    if (overview.unreadable.some(({ node }) => node === boundNode)) return "unknown";
    if (hold !== undefined || incoming.length + replaced.length > 0) return "unfinished";
    if (volumes.length === 0)
      return boundNode === undefined && object?.isBound === false ? "pending" : "missing";
    if (object === undefined) return "no-claim";
    return pods.length > 0 ? "in-use" : "unused";
  };
  return {
    claim,
    state: findState(),
    volumes,
    incoming,
    replaced,
    requested: object?.requested,
    boundNode,
    pods,
    hold,
  };
}
