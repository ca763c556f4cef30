import { CastleError } from "../../support/errors/castle-error.ts";
import {
  type AdoptedDisk,
  type StoredDisk,
  describeExtraDisk,
  type ExtraDisk,
} from "../../clients/machines/disks.ts";

/** ETCD is etcd's data alone, whether it is a partition or a folder of EPHEMERAL. */
export type Partition = "STATE" | "EPHEMERAL" | "ETCD";

/** Each completes "This will …", followed by the names of nodes. */
const NODE_ACTIONS = {
  drain: "drain",
  restart: "restart",
  "shut-down": "shut down",
  start: "start",
  tag: "change the tags of",
  configure: "change the machine configuration of",
  "create-machine": "create the machine of",
  join: "apply a first machine configuration to",
  "remove-node": "remove the Nodes that castle.yaml lacks:",
  "leave-running": "start a second copy of the cluster, although the old one still runs on",
} as const;

const CLUSTER_ACTIONS = {
  reconcile: "bring the cluster in line with castle.yaml",
  "edit-spec": "edit castle.yaml",
  commit: "commit to the GitOps repository",
  upgrade: "change the version of Talos or Kubernetes",
  "delete-etcd": "delete all Kubernetes objects",
  "restore-etcd": "replace all Kubernetes objects with those of the backup",
  "repair-members": "remove stale members",
  rotate: "replace a credential",
  "issue-credential": "issue a credential",
  "take-over": "start managing the cluster",
  "hand-over": "stop managing the cluster",
  "assume-placeholders": "apply patches whose placeholders the nodes may have received in another form",
  "lose-unknown-volumes": "lose any volume on these disks that castle does not know of",
} as const;

/** Each is followed by the names of volumes. */
const VOLUME_ACTIONS = {
  "save-volume": "first back up these volumes, and stop their pods:",
  "lose-volume": "lose the persistent volumes",
  "lose-volume-copy": "delete one copy of the volumes",
  "overwrite-volume": "overwrite the volumes",
  "write-volume": "copy the volumes",
  "orphan-volume": "leave these volumes without their claims:",
  "check-volume": "keep pods waiting until castle has checked the volumes",
} as const;

/** A claim gets the data of one snapshot before its pods start. Nothing else lets castle write a backup to a volume. */
export interface RestoreEffect {
  readonly kind: "restore-volume";
  readonly claim: string;
  readonly snapshot: string;
  /** When the snapshot was taken, ISO 8601. */
  readonly taken: string;
  /** The path or address of the backup that took the snapshot. Retention may have kept only the snapshot. */
  readonly backup: string;
  /** The data may have survived. If the volume has files, it keeps them. */
  readonly ifEmpty?: true;
  /** The command ends before that; `castle up` restores it. */
  readonly deferred?: true;
  /** Describes the writer of the snapshot, if that is another cluster or hypervisor. */
  readonly origin?: string;
  /** A command took the snapshot after it had stopped the claim's pods, so it has every write. */
  readonly isSaved?: true;
}

/** A folder of a node that has files, and that no volume or workload uses. */
export interface OrphanedFolder {
  readonly node: string;
  readonly folder: string;
  /** The names of its subfolders, if only the files beside those are meant. */
  readonly except?: readonly string[];
}

/** The folder goes to a pinned backup, which lists it as `claim`. */
export interface FolderSaveEffect extends OrphanedFolder {
  readonly kind: "save-folder";
  readonly claim: string;
}

/** A snapshot that a command took before it destroyed the claim's volume. */
export interface SavedVolume extends Pick<RestoreEffect, "claim" | "snapshot" | "taken" | "backup"> {
  /** For an overwritten claim or an orphaned folder: the command that brings this data back. */
  readonly undo?: string;
}

/** One thing that a command does. Guards, the question, and `--dry-run` work from these alone. */
export type Effect =
  | { readonly kind: keyof typeof CLUSTER_ACTIONS }
  | { readonly kind: keyof typeof NODE_ACTIONS; readonly node: string }
  | {
      readonly kind: "delete-machine";
      readonly node: string;
      /** The operation has created the machine or made it unusable, and checks by itself that it has no data. */
      readonly temporary?: true;
    }
  | { readonly kind: "wipe"; readonly node: string; readonly partitions: readonly Partition[] }
  | {
      /** A data disk is one of `storage` or an adopted one; any other disk goes with its machine. */
      readonly kind: "delete-disk" | "delete-data-disk" | "keep-disk";
      readonly node: string;
      readonly disk: string;
      /** The Proxmox option that refers to it. */
      readonly key?: string | undefined;
    }
  | { readonly kind: "replace-value"; readonly name: string }
  /** `name` is a job, a rule, or the like, which the hypervisor deletes with the machine, and the next one does not get. */
  | { readonly kind: "lose-membership"; readonly node: string; readonly name: string }
  /** `name` is the workload that has this `hostPath` folder, if any has. Its node may be unknown. */
  | { readonly kind: "lose-folder"; readonly name?: string; readonly folder: string; readonly node?: string }
  | FolderSaveEffect
  | RestoreEffect
  | { readonly kind: "lose-user-volume"; readonly node: string; readonly volume: string }
  | {
      readonly kind: keyof typeof VOLUME_ACTIONS;
      /** NAMESPACE/NAME, or "unclaimed". */
      readonly claim: string;
      /** The PersistentVolume, if it is known. */
      readonly volume?: string | undefined;
      /** Only this folder of the volume, which another claim uses too. */
      readonly folder?: string;
      /** The claim gets another volume, and its present one is kept. */
      readonly isRetained?: true;
    };

export type EffectKind = Effect["kind"];

type Named = { readonly name: string };

export function affectNodes(
  kind: keyof typeof NODE_ACTIONS | "delete-machine",
  nodes: readonly Named[],
): readonly Effect[] {
  return nodes.map(({ name }) => ({ kind, node: name }));
}

export function listWipes(
  nodes: readonly Named[],
  partitions: readonly Partition[] = ["STATE", "EPHEMERAL"],
): readonly Effect[] {
  return nodes.map(({ name }) => ({ kind: "wipe", node: name, partitions }));
}

export function listDiskDeletions(disks: readonly Pick<StoredDisk, "node" | "volume">[]): readonly Effect[] {
  return disks.map(({ node, volume }) => ({ kind: "delete-data-disk", node, disk: volume }));
}

export function listKeptDisks(disks: readonly AdoptedDisk[]): readonly Effect[] {
  return disks.map(({ node, volume, key }) => ({ kind: "keep-disk", node, disk: volume, key }));
}

export function listDeletedDisks(effects: readonly Effect[]): readonly ExtraDisk[] {
  return effects.flatMap((effect) => {
    if (effect.kind !== "delete-disk") return [];
    const { kind: _, disk, ...place } = effect;
    return { ...place, volume: disk };
  });
}

export function hasEffect(effects: readonly Effect[], ...kinds: readonly EffectKind[]): boolean {
  return effects.some(({ kind }) => kinds.includes(kind));
}

/** Those of the nodes that have one of these effects, or lose one of these partitions in a wipe. */
export function selectAffected<Item extends Named>(
  nodes: readonly Item[],
  effects: readonly Effect[],
  ...wanted: readonly (EffectKind | Partition)[]
): readonly Item[] {
  const matching = effects.filter(
    (effect) =>
      wanted.includes(effect.kind) ||
      (effect.kind === "wipe" && effect.partitions.some((partition) => wanted.includes(partition))),
  );
  return nodes.filter(({ name }) => matching.some((effect) => "node" in effect && effect.node === name));
}

function losesData({ kind }: Effect): boolean {
  return kind.startsWith("lose-") || ["overwrite-volume", "delete-disk", "delete-data-disk"].includes(kind);
}

/** Whether it is marked in a plan, and printed as a warning with --yes. */
export function needsWarning(effect: Effect): boolean {
  if (effect.kind === "restore-volume") return effect.origin !== undefined;
  return (
    losesData(effect) ||
    hasEffect([effect], "replace-value", "assume-placeholders", "orphan-volume", "leave-running")
  );
}

/** Whether the user has to agree to it. */
export function isDestructive(effect: Effect): boolean {
  if (effect.kind === "delete-machine") return effect.temporary !== true;
  return needsWarning(effect) || ["wipe", "delete-etcd", "restore-etcd"].includes(effect.kind);
}

/**
 * The code that wipes or deletes calls this first, so that no command can destroy what its plan did not name.
 * @throws CastleError lifecycle/unplanned
 */
export function assertPlanned(
  { effects }: { readonly effects?: readonly Effect[] | undefined },
  what: "delete-machine" | "delete-data-disk" | Partition,
  nodes: readonly Named[],
): void {
  if (effects === undefined) return;
  const planned = selectAffected(nodes, effects, what);
  const names = nodes.filter((node) => !planned.includes(node)).map(({ name }) => name);
  if (names.length === 0) return;
  const object = what.replace("delete-", "the ").replace("-", " ");
  throw new CastleError("lifecycle/unplanned", {
    message: `The plan did not include destroying ${object} of ${names.join(", ")}, so castle stopped`,
    hint: "run the same command again, which makes a new plan",
  });
}

export function findRestore(effects: readonly Effect[], claim: string): RestoreEffect | undefined {
  return effects.find((one): one is RestoreEffect => one.kind === "restore-volume" && one.claim === claim);
}

export function findFolderSave(effects: readonly Effect[], claim: string): FolderSaveEffect | undefined {
  return effects.find((one): one is FolderSaveEffect => one.kind === "save-folder" && one.claim === claim);
}

/** Whether the plan replaces all data of the claim. */
export function isOverwritten(effects: readonly Effect[], claim: string): boolean {
  return effects.some(
    (one) => one.kind === "overwrite-volume" && one.claim === claim && one.folder === undefined,
  );
}

/**
 * The code that writes a backup to a volume calls this first.
 * @throws CastleError lifecycle/unplanned
 */
export function assertRestorePlanned(
  { effects = [] }: { readonly effects?: readonly Effect[] | undefined },
  {
    claim,
    snapshot,
    hasData,
  }: { readonly claim: string; readonly snapshot: string; readonly hasData: boolean },
): void {
  const isPlanned = findRestore(effects, claim)?.snapshot === snapshot;
  if (isPlanned && (!hasData || isOverwritten(effects, claim))) return;
  throw new CastleError("lifecycle/unplanned", {
    message: `The plan did not include ${isPlanned ? "overwriting" : `restoring the snapshot ${snapshot.slice(0, 8)} to`} ${claim}, so castle stopped`,
    hint: "run the same command again, which makes a new plan",
  });
}

/** One phrase for each action, which completes "This will …". */
export function describeEffects(effects: readonly Effect[]): readonly string[] {
  const actions = new Map<string, string[]>();
  for (const [action, ...objects] of effects.map(splitEffect))
    actions.set(action, [...(actions.get(action) ?? []), ...objects]);
  return [...actions].map(([action, objects]) => `${action} ${objects.join(", ")}`.trim());
}

function splitEffect(effect: Effect): readonly [action: string, ...objects: string[]] {
  if (effect.kind === "restore-volume") return [describeRestore(effect), effect.claim];
  if (effect.kind === "save-folder")
    return ["first back up these folders, which have no claim:", describeOrphanedFolder(effect)];
  if ("claim" in effect) {
    const part = effect.folder === undefined ? "" : ` (only its folder ${effect.folder})`;
    return [VOLUME_ACTIONS[effect.kind], nameVolume(effect) + part];
  }
  if (effect.kind === "replace-value") return ["replace the stored value of", effect.name];
  if (effect.kind === "lose-folder")
    return ["lose these folders, which have no claim:", `${effect.folder} (${effect.name ?? effect.node})`];
  if (!("node" in effect)) return [CLUSTER_ACTIONS[effect.kind]];
  const { node } = effect;
  if ("disk" in effect) {
    if (effect.kind === "delete-data-disk") return ["delete the data disk of", node];
    const action = effect.kind === "keep-disk" ? "keep these data disks:" : "destroy these additional disks:";
    return [action, describeExtraDisk({ ...effect, volume: effect.disk })];
  }
  if (effect.kind === "wipe") return [`wipe ${effect.partitions.join(" and ")} on`, node];
  if (effect.kind === "delete-machine") return ["delete the machine and the system disk of", node];
  if (effect.kind === "lose-membership") return ["lose in Proxmox:", `${effect.name} (${node})`];
  if (effect.kind === "lose-user-volume")
    return ["lose the volumes that are encrypted with lockToState or a TPM:", `${effect.volume} on ${node}`];
  return [NODE_ACTIONS[effect.kind], node];
}

function describeRestore({ taken, ifEmpty, deferred, origin, isSaved }: RestoreEffect): string {
  const backup = `the ${isSaved ? "saved data" : "backup"} of ${taken}${origin === undefined ? "" : ` from another origin, ${origin},`}`;
  return `${deferred ? "let castle up restore" : "restore"} ${backup} to these volumes${ifEmpty ? " if they are empty" : ""}:`;
}

export function describeOrphanedFolder({ node, folder, except }: OrphanedFolder): string {
  return `${folder} on ${node}${except === undefined ? "" : " (without its subfolders)"}`;
}

/** For example "pvc-1 (blog/data)". */
export function nameVolume({ claim, volume }: { claim: string; volume?: string | undefined }): string {
  return volume === undefined ? claim : `${volume} (${claim})`;
}

/** A plan as the user sees it: in a dry run, in the question, and in JSON. */
export interface ShownPlan {
  readonly effects: readonly Effect[];
  readonly refusals: readonly Pick<CastleError, "code" | "message" | "hint">[];
  readonly notes: readonly string[];
  /** A real run adds its own to those of an interrupted one. */
  readonly saved?: readonly SavedVolume[] | undefined;
  /** The environment variables that placeholders have read. */
  readonly variables?: readonly string[] | undefined;
}

export function formatUndo({ effects, saved = [] }: ShownPlan): readonly string[] {
  const overwritten = saved.flatMap(({ claim, undo }) =>
    undo === undefined || findFolderSave(effects, claim) !== undefined ? [] : `  ${undo}`,
  );
  const orphaned = saved.flatMap(({ claim, undo }) => {
    const orphan = findFolderSave(effects, claim);
    return orphan === undefined
      ? []
      : [`No claim used ${describeOrphanedFolder(orphan)}. If you need its files:`, `  ${undo}`];
  });
  const heading =
    overwritten.length === 0 ? [] : ["The former data is kept in a pinned backup. To get it back:"];
  return [...heading, ...overwritten, ...orphaned];
}

export function formatShownPlan({ effects, refusals, notes }: ShownPlan): readonly string[] {
  return [
    ...describeEffects(effects.filter((effect) => !needsWarning(effect))).map((line) => `  - ${line}`),
    ...describeEffects(effects.filter(needsWarning)).map((line) => `  ! ${line}`),
    ...notes.map((note) => `  · ${note}`),
    ...refusals.map(({ message, hint }) => `  ✗ ${message}${hint === undefined ? "" : `\n    → ${hint}`}`),
  ];
}
