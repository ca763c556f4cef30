import type { BackupContents, HeldVolume } from "../../../formats/backup/contents.ts";
import { nameHypervisor } from "../../../formats/backup/origin.ts";
import type { Keys } from "../../../clients/etcd/history.ts";
import { sumBytes } from "../../../cluster/backup/restore/place-volumes.ts";
import { parseWithoutFiles } from "../../../cluster/config/referenced-files.ts";
import { affectNodes, type Effect } from "../../../cluster/infrastructure/effects.ts";
import { ingressAddress } from "../../../manifests/platform/pool.ts";
import { STORAGE_CLASS } from "../../../manifests/platform/storage/layout.ts";
import { isUsable, parseAddress, parseCidr } from "../../../spec/address.ts";
import type { Castle, CastleNode } from "../../../spec/castle.ts";
import { apiAddress } from "../../../spec/control-planes.ts";
import type { VolumeBytes } from "../../../spec/edit/other-hardware.ts";
import { ZONE_LABEL } from "../../../spec/node-labels.ts";
import { listUserPatches } from "../../../spec/patch-translation.ts";
import { formatSize } from "../../../spec/size.ts";
import { toSuccessor } from "../../../spec/successor.ts";
import { listStorageNodes } from "../../../spec/workload-nodes.ts";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { listSnapshotPods } from "../../../cluster/backup/files/saved-pods.ts";
import type { VolumeFlags } from "../check-volumes.ts";
import type { VolumeLayout } from "../empty-claims.ts";
import type { StorageSource } from "../storage/check-storage.ts";
import { type ClaimPlace, placeClaims } from "./claims.ts";
import { checkFit, describePlaces } from "./describe-claims.ts";
import { findReferences, listOutdated, type Outdated } from "./references.ts";

/** How castle.yaml differs from the cluster that a backup was taken of. */
export interface Move {
  /** Undefined if this release does not accept the backup's castle.yaml. */
  readonly former: Castle | undefined;
  /** The backup's Nodes that castle.yaml lacks. */
  readonly gone: readonly string[];
  /** The claims that get another node or class. */
  readonly claims: readonly ClaimPlace[];
  readonly effects: readonly Effect[];
  readonly notes: readonly string[];
  readonly refusals: readonly CastleError[];
}

/** @throws CastleError command/usage */
export function planRelocation(
  castle: Castle,
  contents: BackupContents,
  { storage: { keys, backup }, layout }: { readonly storage: StorageSource; readonly layout: VolumeLayout },
  flags: VolumeFlags,
): Move {
  const parsed = parseWithoutFiles(contents.spec, "castle.yaml");
  const former = "castle" in parsed ? parsed.castle : undefined;
  const gone = listNames(keys, "minions")
    .filter((name) => castle.nodes.every((node) => node.name !== name))
    .toSorted();
  const omitted = flags.skipVolumes ? layout.volumes.map(({ claim }) => claim) : (flags.except ?? []);
  const classes = parseClasses(castle, keys, layout, flags);
  const { held = [] } = contents.manifest.volumes ?? {};
  assertOmissible(held, flags);
  const [before, after] = [listZones(former ?? castle), listZones(castle)];
  const rezoned = [...before].flatMap(([name, zone]) => ((after.get(name) ?? zone) === zone ? [] : name));
  const zones = [...new Set(before.values())].filter((zone) => ![...after.values()].includes(zone));
  const places = placeClaims(castle, layout, held, { classes, omitted, rezoned });
  const claims = places.filter(
    ({ mapped, moves, node }) => mapped !== undefined || (moves && node !== undefined),
  );
  const hasNewHosts = former !== undefined && nameHypervisor(former) !== nameHypervisor(castle);
  const changed = former === undefined ? [] : listChangedAddresses(former, castle);
  const effects = [
    ...affectNodes(
      "remove-node",
      gone.map((name) => ({ name })),
    ),
    ...claims.flatMap(({ mapped, volume: { claim, volume } }): Effect[] =>
      mapped === undefined ? [] : [{ kind: "orphan-volume", claim, volume }],
    ),
  ];
  const move = { former, gone, claims, effects, notes: [], refusals: [] };
  if (!hasNewHosts && gone.length + changed.length + claims.length + zones.length === 0) return move;
  const fit = checkFit(castle, places, backup.longhorn);
  const pods = listSnapshotPods(keys);
  // The hold of a claim creates its pods again.
  const bare = pods.flatMap(({ workload, nodeName, hasFinished, claims: used }) =>
    workload.startsWith("Pod ") &&
    gone.includes(nodeName) &&
    !hasFinished &&
    !held.some(
      ({ claim, source }) => source !== undefined && used.includes(claim) && !omitted.includes(claim),
    )
      ? workload.slice("Pod ".length)
      : [],
  );
  const notes = [
    ...formatList(
      "New machines",
      hasNewHosts ? castle.nodes.map((node) => describeMachine(castle, node)) : [],
    ),
    ...formatList(
      "Addresses that change",
      changed.map(({ who, from, to }) => `${who} from ${from} to ${to}`),
    ),
    ...formatList("These pods are deleted with their nodes, and no controller creates them again", bare),
    ...describePlaces(places, layout, pods, hasNewHosts),
    ...fit.notes,
    ...describeUnmovable(former ?? castle, castle, keys, {
      nodes: [...gone, ...zones],
      isAddress: selectOutdated(former ?? castle, castle),
    }),
  ];
  return { ...move, notes, refusals: fit.refusals };
}

/** The room that new machines need for the volumes that the restore writes. */
export function sumRestored(
  held: readonly HeldVolume[],
  { skipVolumes, except = [], mapClass = [] }: Partial<VolumeFlags>,
): VolumeBytes {
  const classes = new Map(mapClass.map(splitPair));
  const written = skipVolumes ? [] : held.filter(({ claim }) => !except.includes(claim));
  const own = sumBytes(
    written.filter(({ claim, source }) => {
      const former = source?.storageClass ?? STORAGE_CLASS;
      return (classes.get(claim) ?? classes.get(former) ?? former) === STORAGE_CLASS;
    }),
  );
  return { own, other: sumBytes(written) - own };
}

function splitPair(pair: string): [from: string, to: string] {
  const [, from = "", to = ""] = /^(.+)=(.+)$/.exec(pair) ?? [];
  return [from, to];
}

/** A database is restored whole. */
function assertOmissible(held: readonly HeldVolume[], { except = [] }: VolumeFlags): void {
  const claims = held.flatMap(({ claim, source }) => (source?.method === "base-backup" ? [] : claim));
  const other = except.find((claim) => !claims.includes(claim));
  if (other === undefined) return;
  const message = `--except ${other}: the backup has no files of such a claim`;
  throw new CastleError("command/usage", { message, hint: `it accepts ${claims.join(", ")}` });
}

function listNames(keys: Keys, folder: string): string[] {
  return [...keys.keys()].flatMap((key) =>
    key.startsWith(`/registry/${folder}/`) ? key.split("/").slice(3) : [],
  );
}

function parseClasses(castle: Castle, keys: Keys, { volumes }: VolumeLayout, { mapClass = [] }: VolumeFlags) {
  const own = listStorageNodes(castle).length > 0 ? [STORAGE_CLASS] : [];
  const targets = [...own, ...listNames(keys, "storageclasses").filter((name) => name !== STORAGE_CLASS)];
  const used = new Set(volumes.flatMap(({ storageClass }) => storageClass || []));
  return new Map(
    mapClass.map((pair) => {
      const [from, to] = splitPair(pair);
      if (targets.includes(to) && (used.has(from) || volumes.some(({ claim }) => claim === from)))
        return [from, to];
      throw new CastleError("command/usage", {
        message: `--map-class ${pair} is not FROM=TO with a claim or class of the backup, and a class of the restored cluster`,
        hint: `FROM is NAMESPACE/CLAIM or one of: ${[...used].join(", ")}. TO is one of: ${targets.join(", ")}${own.length === 0 ? `; for the class ${STORAGE_CLASS}, add storage to castle.yaml` : ""}`,
      });
    }),
  );
}

function describeMachine({ hypervisor }: Castle, node: CastleNode): string {
  if (node.metal !== undefined) return `${node.name} (physical, ${node.address})`;
  const { name, host, memory, disk, storage, datastore = hypervisor.datastore } = node;
  return `${name} (${host}, ${formatSize(memory)} memory, ${disk}${storage ? ` + ${storage.size}` : ""}GiB on ${datastore})`;
}

function listZones({ nodes }: Castle): ReadonlyMap<string, string> {
  return new Map(
    nodes.flatMap(({ name, labels: { [ZONE_LABEL]: zone } }) => (zone === undefined ? [] : [[name, zone]])),
  );
}

function listAddresses(castle: Castle): ReadonlyMap<string, string | undefined> {
  return new Map([
    ...castle.nodes.map(({ name, address }) => [name, address] as const),
    ["the Kubernetes API", apiAddress(castle)],
    ["the ingress", castle.ingress && ingressAddress(castle)],
    ["the load balancers", castle.loadBalancer?.pool],
  ]);
}

function listChangedAddresses(former: Castle, castle: Castle) {
  const before = listAddresses(former);
  return [...listAddresses(castle)]
    .map(([who, to]) => ({ who, from: before.get(who), to }))
    .filter(({ from, to }) => from !== undefined && to !== undefined && from !== to);
}

/** Those that the cluster has given up, and all others of a network that it has left. */
function selectOutdated(former: Castle, castle: Castle): Outdated["isAddress"] {
  const [before = [], after = []] = [former, castle].map((one) => [...listAddresses(one).values()]);
  const left = former.network.cidr === castle.network.cidr ? undefined : parseCidr(former.network.cidr);
  return (address) => {
    const number = parseAddress(address) ?? 0;
    return (
      !after.includes(address) &&
      (before.includes(address) || (left !== undefined && (number === left.base || isUsable(left, number))))
    );
  };
}

function describeUnmovable(
  former: Castle,
  castle: Castle,
  keys: Keys,
  outdated: Outdated,
): readonly string[] {
  const [ingress, { endpoint }] = [ingressAddress(castle), castle.network];
  const hosts = [...(castle.sites ?? []).map(({ host }) => host), ...(castle.ingress?.hosts ?? [])];
  const records = [
    ...(ingress === ingressAddress(former) ? [] : hosts.map((host) => `${host} to ${ingress}`)),
    ...(endpoint === undefined || apiAddress(former) === apiAddress(castle)
      ? []
      : [`${endpoint} to ${apiAddress(castle)}`]),
  ];
  const present = listAbilities(castle);
  const patches = castle.nodes.flatMap((node) => listUserPatches(castle, toSuccessor(castle, node)));
  const settings = JSON.stringify([
    patches.flatMap(({ content, encrypted }) => (encrypted ? [] : [content])),
    castle.network.dns,
    castle.network.ntp,
    castle.gitops?.repository,
    castle.registry,
    castle.backup.to,
  ]);
  return [
    ...formatList(
      "Change your DNS records and port forwardings",
      castle.hypervisor.kind === "lab" ? [] : records,
    ),
    ...formatList(
      "Pods that need these find no node with them",
      [...listAbilities(former)].filter((one) => !present.has(one)),
    ),
    ...formatList(
      "castle.yaml or its patches still name these old addresses",
      listOutdated(settings, { ...outdated, nodes: [] }),
    ),
    ...formatList(
      "These objects name an old node, zone, or address, and castle does not change them",
      findReferences(keys, outdated),
    ),
  ];
}

function listAbilities({ nodes }: Castle): ReadonlySet<string> {
  return new Set(
    nodes
      .filter(({ workloads }) => workloads)
      .flatMap(({ pci, usb, nics, extensions, labels }) => [
        ...pci.map(({ mapping }) => `the PCI device ${mapping}`),
        ...usb.map(({ mapping }) => `the USB device ${mapping}`),
        ...nics.map(
          ({ bridge, vlan }) => `a card on ${bridge}${vlan === undefined ? "" : ` in VLAN ${vlan}`}`,
        ),
        ...extensions.map((name) => `the extension ${name}`),
        ...Object.entries(labels).flatMap(([key, value]) =>
          key.startsWith("topology.") ? [] : `the label ${key}=${value}`,
        ),
      ]),
  );
}

function formatList(title: string, items: readonly string[]): readonly string[] {
  return items.length === 0 ? [] : [`${title}: ${items.join(", ")}.`];
}
