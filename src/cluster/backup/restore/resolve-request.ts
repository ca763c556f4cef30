import type { HeldVolume, SavedClaim } from "../../../formats/backup/contents.ts";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { Nodes } from "../../../clients/kubernetes/model/core.ts";
import { isReady } from "../../../clients/kubernetes/model/meta.ts";
import { listClaimNames, Pods, UNFINISHED } from "../../../clients/kubernetes/model/pod.ts";
import { type Api, list } from "../../../clients/kubernetes/model/read.ts";
import { matchesAffinity, StorageClasses } from "../../../clients/kubernetes/model/storage.ts";
import { findCopy } from "../volumes/claims/copies.ts";
import { nameSaved, readDefinitions, renewDefinition } from "../volumes/claims/definitions.ts";
import { readBoundVolume } from "../volumes/claims/mounts.ts";
import { findNesting, listNestedFolders, listOverlapping } from "../volumes/claims/overlap.ts";
import type { Copy } from "../volumes/claims/volume-content.ts";
import { describeArchive } from "../volumes/claims/wal-archive.ts";
import { assertWebhooksRespond } from "../volumes/claims/webhook-check.ts";
import { listRecoveries } from "../volumes/holds.ts";
import type { Recovery } from "../../../formats/cluster/hold.ts";
import {
  type Claim,
  formatClaim,
  parseClaim,
  STORAGE_CLASS,
} from "../../../manifests/platform/storage/layout.ts";
import { listAllVolumes } from "../../volumes/foreign.ts";
import { volumeShape } from "../../../formats/secrets/external-volumes.ts";
import { parseHeldClaim } from "./place-volumes.ts";
import { findDatabase } from "../volumes/selection.ts";
import type { VolumeAccess } from "../volumes/stop-workloads.ts";
import type { Effect } from "../../infrastructure/effects.ts";
import { listOverwrites, toRestoreEffect } from "./restore-effects.ts";
import { mergeClaims } from "./saved-claims.ts";
import { GIB } from "../../../support/units.ts";

export interface ClaimRequest {
  readonly source: Copy;
  /** All volumes of its backup. */
  readonly held: readonly Copy[];
  /** If castle has chosen the backup: the claims that have a newer one. */
  readonly outdated: readonly string[];
  /** The backup's path or address, and the claims that it has saved. */
  readonly backup: string;
  readonly definitions: readonly SavedClaim[];
  /** NAMESPACE/CLAIM, or CLAIM in the same namespace. */
  readonly as?: string | undefined;
  readonly class?: string | undefined;
}

export interface ClaimRestore {
  readonly claim: Claim;
  /** For a database, one for each of its claims. The claims whose folders overlap with it follow. */
  readonly recoveries: readonly Recovery[];
  readonly effects: readonly Effect[];
  readonly notes: readonly string[];
  /** The claim exists, and may have data. */
  readonly replaced: boolean;
}

/** Plans a restore through the claim, for a volume of any class. @throws CastleError command/usage, volume/not-found */
export async function resolveClaimRequest(
  { api, signal }: VolumeAccess,
  request: ClaimRequest,
): Promise<ClaimRestore> {
  const { source, backup, definitions, class: storageClass } = request;
  const claim = parseTarget(request);
  if (storageClass !== undefined) await assertClassExists(api, storageClass, signal);
  // An interrupted run may have deleted claims that still have a hold.
  const waiting = (await listRecoveries(api, signal)).map(({ recovery }) => recovery.saved);
  const live = mergeClaims(await readDefinitions(api, signal), waiting).map((one) =>
    addNode(one, request.held),
  );
  const original = [...live, ...definitions].find((one) => nameSaved(one) === source.claim);
  const database =
    formatClaim(claim) === source.claim && original !== undefined && findDatabase(original.claim.metadata);
  const select = (all: readonly SavedClaim[]) =>
    all.filter((one) =>
      database ? findDatabase(one.claim.metadata) === database : nameSaved(one) === formatClaim(claim),
    );
  const existing = select(live);
  const [first] = existing;
  if (
    first !== undefined &&
    formatClaim(claim) !== source.claim &&
    findDatabase(first.claim.metadata) !== undefined
  )
    throw new CastleError("command/usage", {
      message: `--as ${formatClaim(claim)}: that claim belongs to a CloudNativePG cluster`,
      hint: "choose another name",
    });
  const targets = [existing, select(definitions)].find(({ length }) => length > 0) ?? [
    defineCopy(claim, source, original),
  ];
  const recoveries = targets.map((saved): Recovery => {
    const copy = database ? findCopy(request.held, saved) : source;
    if (copy === undefined)
      throw new CastleError("volume/not-found", {
        message: `The backup has the files of the database ${database}, but not those of its claim ${nameSaved(saved)}`,
        hint: "choose another backup with --from, or remove that instance first",
      });
    const common = {
      backup,
      source: copy.claim,
      snapshot: copy.snapshot,
      overwrites: existing.length > 0,
      isLost: true,
    };
    // The storage class "castle" finds a volume by the claim's name, so the claim cannot get another one there.
    if (storageClass === undefined || (storageClass === STORAGE_CLASS && saved.place === "data-disk"))
      return { ...common, saved };
    return {
      ...common,
      saved: renewDefinition(saved, storageClass),
      replaces: saved.claim.spec.volumeName ?? "",
    };
  });
  for (const { saved } of recoveries) {
    if (saved.claim.spec.volumeName === undefined)
      await assertClassExists(api, saved.claim.spec.storageClassName ?? "", signal);
    else await assertNotStranded({ api, signal }, request, saved);
  }
  const overlapping = listOverlapping(live, storageClass === undefined ? targets : [])
    .filter((one) => targets.every((target) => nameSaved(target) !== nameSaved(one)))
    .map((saved) => planOverlapping(request, saved, formatClaim(claim) === source.claim ? existing : []));
  const all = [...recoveries, ...overlapping];
  await assertNodesReady({ api, signal }, all, storageClass === undefined ? existing : []);
  await assertWebhooksRespond(
    api,
    all.map(({ saved }) => saved.claim.metadata),
    signal,
  );
  const notes = storageClass === undefined ? await describeKeptFolders({ api, signal }, existing, all) : [];
  if (existing.length === 0 && recoveries.some(({ saved }) => saved.volume !== undefined))
    notes.push(
      `If ${formatClaim(claim)} gets its former volume back, and that still has data, castle keeps the data and restores nothing.`,
    );
  const archive = targets[0]?.walArchive;
  if (database && archive !== undefined) notes.push(describeArchive(database, archive, { isRestored: true }));
  return {
    claim,
    recoveries: all,
    effects: listEffects(request, all),
    notes,
    replaced: existing.length > 0,
  };
}

/** A volume on a node that is gone is replaced by another one of its class, which a class of static volumes may not have. */
async function assertNotStranded(
  { api, signal }: Omit<VolumeAccess, "report">,
  { source, backup, as }: ClaimRequest,
  saved: SavedClaim,
): Promise<void> {
  const spec = volumeShape.safeParse(saved.volume).data?.spec;
  if (spec?.nodeAffinity === undefined || spec.csi !== undefined) return;
  if ((await list(api, Nodes, { signal })).some((node) => matchesAffinity(spec, node))) return;
  const { storageClassName = "" } = saved.claim.spec;
  const dynamic = (await list(api, StorageClasses, { signal }))
    .filter(({ provisioner }) => provisioner !== "kubernetes.io/no-provisioner")
    .map(({ metadata }) => metadata.name);
  const spare = (await listAllVolumes(api, signal)).filter(({ claim }) => claim === "unclaimed");
  if ([...dynamic, ...spare.map(({ storageClass }) => storageClass)].includes(storageClassName)) return;
  const command = `castle volumes restore ${source.claim}${as === undefined ? "" : ` --as ${as}`} --from ${backup}`;
  throw new CastleError("volume/unreachable", {
    message: `The volume of ${nameSaved(saved)} is on ${saved.node}, which is not in the cluster, and its class creates no volumes`,
    hint: [
      ...(dynamic.length === 0 ? [] : [`${command} --class CLASS gives it one of ${dynamic.join(", ")}`]),
      `create a PersistentVolume of the class ${JSON.stringify(storageClassName)} on another node, and run the same command again`,
    ].join("; or "),
    details: { node: saved.node },
  });
}

/** A node that is down neither stops its pods nor mounts its volumes. @param mounted the claims that keep their volumes */
async function assertNodesReady(
  { api, signal }: Omit<VolumeAccess, "report">,
  recoveries: readonly Recovery[],
  mounted: readonly SavedClaim[],
): Promise<void> {
  const down = (await list(api, Nodes, { signal }))
    .filter((node) => !isReady(node))
    .map(({ metadata }) => metadata.name);
  if (down.length === 0) return;
  const pods = await list(api, Pods, { fieldSelector: UNFINISHED, signal });
  for (const { saved } of recoveries) {
    const { namespace, name } = saved.claim.metadata;
    const users = pods.filter(
      (pod) => pod.metadata.namespace === namespace && listClaimNames(pod.spec).includes(name),
    );
    const nodes = [
      ...users.map(({ spec }) => spec.nodeName),
      ...(mounted.includes(saved) ? [saved.node] : []),
    ];
    const node = nodes.find((one) => one !== undefined && down.includes(one));
    if (node !== undefined)
      throw new CastleError("volume/unreachable", {
        message: `${nameSaved(saved)} is used on ${node}, which is not Ready`,
        hint: "castle status shows which machines are on, and castle up starts what is missing",
        details: { node },
      });
  }
}

/** A `hostPath` volume without a node affinity and without a pod is where its backup was read. */
function addNode(saved: SavedClaim, held: readonly Copy[]): SavedClaim {
  const isOnNode = saved.volume !== undefined && saved.place !== "external";
  return isOnNode ? { ...saved, node: saved.node ?? findCopy(held, saved)?.node } : saved;
}

/** Names the folders of other volumes, such as released ones, that a restore leaves as they are. */
async function describeKeptFolders(
  { api, signal }: Omit<VolumeAccess, "report">,
  targets: readonly SavedClaim[],
  recoveries: readonly Recovery[],
): Promise<string[]> {
  const restored = new Set(
    recoveries.flatMap(({ saved, snapshot }) => (snapshot === undefined ? [] : nameSaved(saved))),
  );
  const notes: string[] = [];
  for (const saved of targets) {
    const volume = await readBoundVolume({ api, signal }, saved.claim.metadata);
    const nested =
      volume === undefined ? [] : await listNestedFolders(api, { volume, node: saved.node }, signal);
    for (const { claim, folder } of nested.filter((one) => !restored.has(one.claim)))
      notes.push(
        `The folder ${folder} of ${nameSaved(saved)} belongs to another volume (${claim}). If it has files, it keeps them.`,
      );
  }
  return notes;
}

/**
 * Plans a claim whose folder overlaps with an overwritten one. If /media is overwritten, /media/films is restored from
 * the same backup, unless it has a newer backup or is a database. Otherwise the claim keeps its files, and only its
 * pods stop.
 */
function planOverlapping(
  { backup, held, outdated }: ClaimRequest,
  saved: SavedClaim,
  overwritten: readonly SavedClaim[],
): Recovery {
  const isInside =
    !outdated.includes(nameSaved(saved)) &&
    overwritten.some((outer) => findNesting(outer, saved) !== undefined);
  const copy =
    isInside && findDatabase(saved.claim.metadata) === undefined ? findCopy(held, saved) : undefined;
  return copy === undefined
    ? { saved }
    : { saved, backup, source: copy.claim, snapshot: copy.snapshot, overwrites: true };
}

function listEffects({ backup, held }: ClaimRequest, recoveries: readonly Recovery[]): readonly Effect[] {
  return [
    ...listOverwrites(recoveries),
    ...recoveries.flatMap(({ saved, snapshot, overwrites }): Effect[] => {
      const [claim, copy] = [nameSaved(saved), held.find((one) => one.snapshot === snapshot)];
      if (copy === undefined) return [{ kind: "check-volume", claim }];
      const restore = toRestoreEffect(claim, copy, backup, { ifEmpty: false });
      return overwrites === true ? [restore] : [{ kind: "write-volume", claim }, restore];
    }),
  ];
}

function parseTarget({ source, as: name = source.claim }: ClaimRequest): Claim {
  const claim = parseClaim(name.includes("/") ? name : `${parseHeldClaim(source).namespace}/${name}`);
  if (claim !== undefined) return claim;
  throw new CastleError("command/usage", {
    message: `--as ${JSON.stringify(name)} is not the name of a claim`,
    hint: "use NAMESPACE/CLAIM or CLAIM, with lowercase letters, digits and hyphens",
  });
}

async function assertClassExists(api: Api, name: string, signal: AbortSignal): Promise<void> {
  const names = (await list(api, StorageClasses, { signal })).map(({ metadata }) => metadata.name);
  if (names.includes(name)) return;
  throw new CastleError("volume/not-found", {
    message:
      name === ""
        ? "The claim has no storage class that could create a volume"
        : `The cluster has no storage class ${JSON.stringify(name)}`,
    hint:
      names.length === 0
        ? "install a storage driver, or add storage to castle.yaml"
        : `--class accepts ${names.join(", ")}`,
  });
}

/** Without the original's labels, with which Helm, Flux or an operator would take it for their own. */
function defineCopy(claim: Claim, source: HeldVolume, original: SavedClaim | undefined): SavedClaim {
  const spec = original?.claim.spec;
  // The size that a folder's claim declares is not enforced.
  const isEnforced = spec !== undefined && original?.volume === undefined && original?.place === undefined;
  const resources = isEnforced
    ? spec["resources"]
    : { requests: { storage: `${Math.ceil((1.25 * source.bytes + 1) / GIB)}Gi` } };
  const storageClassName = spec?.storageClassName ?? source.source?.storageClass ?? STORAGE_CLASS;
  const none = { labels: {}, annotations: {} };
  return {
    namespace: none,
    claim: {
      metadata: { ...claim, ...none },
      spec: { storageClassName, resources, accessModes: ["ReadWriteOnce"] },
    },
  };
}
