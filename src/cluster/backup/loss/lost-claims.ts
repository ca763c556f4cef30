import pMap from "p-map";
import type { SavedClaim } from "../../../formats/backup/contents.ts";
import type { KubernetesApi } from "../../../clients/kubernetes/api.ts";
import { Nodes } from "../../../clients/kubernetes/model/core.ts";
import { list } from "../../../clients/kubernetes/model/read.ts";
import { readProtection } from "../take/protection.ts";
import type { CastleRun } from "../../infrastructure/castle-run.ts";
import { type Effect, isDestructive, selectAffected } from "../../infrastructure/effects.ts";
import { readLedger } from "../../infrastructure/ledger/ledger.ts";
import { findLeftVolume } from "../restore/cancel-restore.ts";
import type { Castle } from "../../../spec/castle.ts";
import { INSTANCE } from "../volumes/claims/base-backup.ts";
import { nameSaved, readDefinitions } from "../volumes/claims/definitions.ts";
import { findNesting } from "../volumes/claims/overlap.ts";
import { listRecoveries, type RecoveryHold } from "../volumes/holds.ts";
import type { Recovery } from "../../../formats/cluster/hold.ts";
import { formatClaim } from "../../../manifests/platform/storage/layout.ts";
import type { LocatedVolume } from "../../../formats/home/volume-record.ts";
import { locateVolumes } from "../../volumes/locations.ts";
import { findDatabase, surveyClaims } from "../volumes/selection.ts";

/** A claim whose volume may lack its data. `chooseSnapshots` decides what it gets. */
export interface Candidate {
  readonly claim: string;
  /** Undefined if only a list from an earlier time names the claim. */
  readonly saved?: SavedClaim;
  readonly storageClass?: string | undefined;
  /** What an interrupted command has left in its hold. */
  readonly recovery?: Recovery | undefined;
  /** The PersistentVolume that the claim has already left in an interrupted restore. */
  readonly leftVolume?: string | undefined;
  /** When its pods wait although nothing is restored: `always`, or only while the backups cannot be read. */
  readonly waits?: "always" | "if-unknown" | undefined;
  /** The plan counts it as lost, and says whether it returns. */
  readonly isLost?: boolean;
  /** The command saves it first, so no earlier backup is looked for. */
  readonly isSaving?: boolean;
  /** Whether nothing can be left of a folder on the system disk, given the node on which its backup was read. */
  readonly isErased?: (node: string) => boolean;
  /** It is only affected if its backup was read on one of these nodes. */
  readonly onlyFrom?: readonly string[] | undefined;
}

/** The nodes that lose their system disk, or start with an empty one. */
export function listEmptied({ nodes }: Castle, effects: readonly Effect[]): readonly string[] {
  return selectAffected(nodes, effects, "delete-machine", "create-machine", "join", "EPHEMERAL").map(
    ({ name }) => name,
  );
}

export function isGoneWith({ copies = [] }: LocatedVolume, nodes: readonly string[]): boolean {
  return copies.some((group) => group.every((node) => nodes.includes(node)));
}

export function listHeldCandidates(
  api: KubernetesApi,
  holds: readonly RecoveryHold[],
  signal: AbortSignal,
): Promise<readonly Candidate[]> {
  return pMap(
    holds,
    async (hold) => ({
      claim: formatClaim(hold.claim),
      saved: hold.recovery.saved,
      recovery: hold.recovery,
      leftVolume: await findLeftVolume({ api, signal }, hold),
      waits: "always",
    }),
    { concurrency: 1 },
  );
}

/**
 * The claims of a running cluster that have a hold, or whose data these effects may leave on no node.
 * @param effects with the losses that the review has found
 */
export async function findCandidates(
  run: CastleRun,
  api: KubernetesApi,
  effects: readonly Effect[],
): Promise<readonly Candidate[]> {
  const { castle, signal } = run;
  const held = await listHeldCandidates(api, await listRecoveries(api, signal), signal);
  const emptied = listEmptied(castle, effects);
  const volumes = emptied.length === 0 ? [] : await locateVolumes(api, signal);
  const isLost = ({ claim, volume }: LocatedVolume) =>
    effects.some(
      (one) => one.kind === "lose-volume" && one.claim === claim && (one.volume ?? volume) === volume,
    );
  const affected = volumes.filter(
    (one) => one.place === "nodes" && (isLost(one) || one.copies === undefined || isGoneWith(one, emptied)),
  );
  if (affected.length === 0) return held;
  const [definitions, selected, nodes, { missing }] = await Promise.all([
    readDefinitions(api, signal),
    listSelected(run, api),
    list(api, Nodes, { signal }),
    readLedger(run.home),
  ]);
  // An interrupted replacement may have created the new machine, and restored its volumes.
  const erased = selectAffected(castle.nodes, effects.filter(isDestructive), "delete-machine", "EPHEMERAL");
  const isErased = (node: string) => erased.some(({ name }) => name === node) && !missing.includes(node);
  const former = nodes.filter(({ metadata }) => emptied.includes(metadata.name));
  const findVolume = ({ claim }: SavedClaim) =>
    affected.find(({ volume }) => volume === claim.spec.volumeName);
  const describe = (saved: SavedClaim, volume: LocatedVolume): Candidate => {
    const places = volume.copies?.flat();
    // Another claim may supply its data: one with the same folder, or an instance of its database that survives.
    const isShared =
      nameInstance(saved) !== undefined ||
      definitions.some((other) => other !== saved && findNesting(saved, other) === "");
    const isSelected = selected.includes(nameSaved(saved));
    return {
      claim: nameSaved(saved),
      saved,
      waits: isSelected ? (isGoneWith(volume, emptied) ? "always" : "if-unknown") : undefined,
      isLost: isLost(volume) || isGoneWith(volume, emptied),
      isErased: (node) =>
        isLost(volume) && volume.path !== undefined && !isShared && (places ?? [node]).every(isErased),
      // A node that is only added has never had any data.
      onlyFrom: places === undefined && !isLost(volume) && former.length === 0 ? emptied : undefined,
    };
  };
  const direct = definitions.flatMap((saved) => {
    const volume = findVolume(saved);
    return volume === undefined ? [] : describe(saved, volume);
  });
  const instances = new Set(
    direct.flatMap(({ saved, waits }) => (waits === "always" && saved && nameInstance(saved)) || []),
  );
  const siblings = definitions
    .filter((saved) => instances.has(nameInstance(saved) ?? ""))
    .map((saved): Candidate => ({ claim: nameSaved(saved), saved, waits: "always" }));
  const all = new Map([...siblings, ...direct].map((one) => [one.claim, one]));
  for (const one of held)
    all.set(one.claim, { ...all.get(one.claim), ...one, isErased: () => false, onlyFrom: undefined });
  return [...all.values()];
}

/** The schedule may select more than an outdated checkout does. */
async function listSelected(
  { castle, signal, store }: CastleRun,
  api: KubernetesApi,
): Promise<readonly string[]> {
  const selections = [castle.backup.volumes, (await readProtection(store, api, signal))?.selection];
  return (
    await Promise.all(selections.filter(Boolean).map((selection) => surveyClaims(api, selection, signal)))
  )
    .flat()
    .flatMap(({ choice, claim }) => (choice === "included" ? claim : []));
}

/** All volumes of a database instance are checked together. */
function nameInstance({ claim: { metadata } }: SavedClaim): string | undefined {
  const database = findDatabase(metadata);
  return database && `${database}/${metadata.labels[INSTANCE]}`;
}
