import type { SavedClaim } from "../../../formats/backup/contents.ts";
import { ignoreFailure, isFailure } from "../../../support/errors/failure.ts";
import { pauseRemediation } from "../../../clients/flux/remediation.ts";
import { runStep } from "../../../support/journal/step.ts";
import type { KubernetesApi } from "../../../clients/kubernetes/api.ts";
import { Namespaces } from "../../../clients/kubernetes/model/core.ts";
import { formatId } from "../../../clients/kubernetes/model/meta.ts";
import { type Api, find, list } from "../../../clients/kubernetes/model/read.ts";
import { PersistentVolumeClaims } from "../../../clients/kubernetes/model/storage.ts";
import { patchObject } from "../../../clients/kubernetes/model/write.ts";
import { getAt } from "../../../spec/config-tree.ts";
import { Secret } from "../../../support/secret.ts";
import { protectFromPruning } from "../volumes/claims/argo.ts";
import { backsUpVolumes, type Copies } from "../volumes/claims/copies.ts";
import { createClaim, detachDefinition, nameSaved, readDefinitions } from "../volumes/claims/definitions.ts";
import { listOverlapping } from "../volumes/claims/overlap.ts";
import { isOnDataDisk, readClusterUid } from "../../volumes/foreign.ts";
import { listRecoveries, placeRecoveries } from "../volumes/holds.ts";
import { type SavedState, savedStateShape } from "../../../formats/cluster/hold.ts";
import { STORAGE_NAMESPACE } from "../../../manifests/platform/storage/layout.ts";
import { findDatabase, lacksHolds, surveyClaims } from "../volumes/selection.ts";
import { requireAgreement } from "../../infrastructure/agreement.ts";
import type { CastleRun } from "../../infrastructure/castle-run.ts";
import { findRestore } from "../../infrastructure/effects.ts";
import type { RecoveryRun } from "./recovery-run.ts";
import { toRecovery } from "./restore-effects.ts";
import { type ReadingRun, readIntactRecord } from "../../../clients/secrets/record.ts";
import { CLAIMS_RECREATED_ANNOTATION } from "../../../formats/kubernetes-keys.ts";
import { savedClaimsShape, type SavedClaims } from "../../../formats/secrets/saved-claims.ts";

type StoreRun = Pick<CastleRun, "castle" | "effects" | "store" | "signal">;

/** Whether the data may outlive the cluster although a new claim from an operator or a provisioner would not find it. */
function maySurvive({ claim, place }: SavedClaim): boolean {
  return place === "user-volume" || (place !== undefined && findDatabase(claim.metadata) !== undefined);
}

/** Saves the claims that a new cluster needs before its applications. @param wiped the time, if a wipe follows */
export async function saveClaims(run: StoreRun, api: KubernetesApi, wiped?: Date): Promise<void> {
  const { castle, signal } = run;
  const [saved, definitions] = await Promise.all([readSaved(run), readDefinitions(api, signal)]);
  // An empty list is saved too: it tells a new cluster that cannot read the backups that no claim needs data.
  const isNeeded =
    saved.cluster !== undefined ||
    (wiped !== undefined && (await run.store.get("volumes-key")) !== undefined);
  if ((definitions.length === 0 && !isNeeded) || (await lacksHolds(api, signal))) return;
  const selected = new Set(
    (await surveyClaims(api, castle.backup.volumes, signal)).flatMap((one) =>
      one.choice === "included" && !isOnDataDisk(one) ? one.claim : [],
    ),
  );
  // The backups may have more claims than this checkout selects.
  const complete = wiped?.toISOString();
  const needed = definitions.filter(
    (one) =>
      maySurvive(one) ||
      selected.has(nameSaved(one)) ||
      (wiped !== undefined && findRestore(run.effects ?? [], nameSaved(one)) !== undefined) ||
      (complete !== undefined && isNeeded && mayHaveCopy(one)),
  );
  const claims = mergeClaims(
    (await listRecoveries(api, signal)).map(({ recovery }) => recovery.saved),
    [...needed, ...listOverlapping(definitions, needed)],
  ).map(detachDefinition);
  if (claims.length === 0 && !isNeeded) return;
  const cluster = await readClusterUid(api, signal);
  const isWaiting = (saved.cluster ?? cluster) !== cluster && !(await hasClaims(api, signal));
  await writeSaved(
    run,
    isWaiting
      ? { ...saved, saves: addSaves(run, saved.saves), claims: mergeClaims(claims, saved.claims) }
      : { cluster, wiped: complete, saves: wiped && addSaves(run), claims },
  );
}

function addSaves({ effects = [] }: StoreRun, earlier?: SavedClaims["saves"]): SavedClaims["saves"] {
  const saves = effects.flatMap((one) =>
    one.kind === "restore-volume" && one.isSaved ? [[one.claim, savedStateShape.parse(one)] as const] : [],
  );
  return saves.length === 0 ? earlier : { ...earlier, ...Object.fromEntries(saves) };
}

/** The snapshots, by claim, that were taken for the last wipe. Undefined once a cluster has got its claims again. */
export async function readLastWipe(run: ReadingRun): Promise<SavedClaims["saves"]> {
  const { wiped, saves } = await readSaved(run);
  return saves ?? (wiped === undefined ? undefined : {});
}

/** The snapshot that a claim gets in a new etcd. An outdated checkout may know only of one that a backup has followed. */
export function findSave(
  saves: SavedClaims["saves"],
  claim: string,
  backup: Copies | undefined,
): SavedState | undefined {
  const save = saves?.[claim];
  const own = (backup?.copies ?? []).filter(
    (copy) => copy.claim === claim && copy.foreignOrigin === undefined,
  );
  const index = own.findIndex(({ snapshot }) => snapshot === save?.snapshot);
  // A save that has expired has only its date.
  const isFollowed = index < 0 ? own.some(({ taken }) => taken > (save?.taken ?? "")) : index > 0;
  return isFollowed ? undefined : save;
}

function mayHaveCopy({ claim: { metadata, spec }, place }: SavedClaim): boolean {
  const isEphemeral = metadata.ownerReferences?.some((owner) => getAt(owner, "kind") === "Pod") === true;
  return (
    place !== "data-disk" && spec.volumeName !== undefined && spec["volumeMode"] !== "Block" && !isEphemeral
  );
}

/**
 * Call this before wiping a cluster that does not respond. Otherwise a later run could take the new cluster's claims
 * for the complete list.
 */
export async function markClaimsUnknown(run: StoreRun): Promise<void> {
  if ((await run.store.get("volumes-key")) === undefined) return;
  const saved = await readSaved(run);
  await writeSaved(run, { cluster: "unknown", ...saved, saves: addSaves(run, saved.saves) });
}

/** Returns each claim once. For one that is in both lists, `first` wins. */
export function mergeClaims(first: readonly SavedClaim[], second: readonly SavedClaim[]): SavedClaim[] {
  return [...new Map([...second, ...first].map((one) => [nameSaved(one), one])).values()];
}

async function hasClaims(api: Api, signal: AbortSignal): Promise<boolean> {
  return (
    (await find(api, Namespaces, { name: STORAGE_NAMESPACE, signal }))?.metadata.annotations[
      CLAIMS_RECREATED_ANNOTATION
    ] !== undefined
  );
}

/** In a new etcd, creates the saved claims with holds. Has to run before anything else creates claims or pods. */
export async function recreateClaims(run: RecoveryRun, api: KubernetesApi, isEmpty: boolean): Promise<void> {
  const { report, signal } = run;
  const saved = await readSaved(run);
  const hasBackups = await backsUpVolumes(run);
  // The backups may have claims although this checkout selects none.
  const mayLackClaims = isEmpty || saved.cluster !== undefined || hasBackups;
  if (run.recovery === undefined || !mayLackClaims) return;
  const cluster = await readClusterUid(api, signal);
  if (saved.cluster === cluster) return;
  const pending = { cluster: "unknown", ...saved };
  const isNew = run.snapshot === undefined && !(await hasClaims(api, signal));
  const claims = isNew ? await listDueClaims(run, api, isEmpty ? pending : saved, cluster) : [];
  if (claims.length > 0) {
    await runStep(report, { id: "claims", title: "Claims created before their applications" }, async () => {
      await writeSaved(run, { ...pending, claims: mergeClaims(claims, saved.claims) });
      const backup = await run.recovery?.openCopies().catch(ignoreFailure);
      const created = claims.map(protectFromPruning);
      await pauseRemediation(api, signal, { isNewCluster: true });
      // Without backups of volumes, a storage server is trusted to have its data.
      const held = created.filter(({ place }) => place !== "external" || backup !== undefined || hasBackups);
      await placeRecoveries(
        api,
        held.map((one) => {
          const save = findSave(saved.saves, nameSaved(one), backup);
          const planned = toRecovery(one, run.effects ?? []);
          return (planned.snapshot ?? planned.save) === undefined ? { ...planned, save } : planned;
        }),
        signal,
      );
      for (const one of created) await createClaim(api, one, signal);
      const marker = { metadata: { annotations: { [CLAIMS_RECREATED_ANNOTATION]: "true" } } };
      await patchObject(api, Namespaces, { name: STORAGE_NAMESPACE, signal }, marker);
      return { detail: claims.map(nameSaved).join(", ") };
    });
  }
  if (claims.length > 0 || (await readSaved(run)).cluster !== undefined)
    await writeSaved(run, { cluster, claims: mergeClaims(claims, saved.claims) });
}

async function listDueClaims(
  run: RecoveryRun,
  api: Api,
  saved: SavedClaims,
  cluster: string,
): Promise<readonly SavedClaim[]> {
  const { signal } = run;
  const present = (await list(api, PersistentVolumeClaims, { signal })).map(formatId);
  if (saved.cluster === undefined && present.length > 0) return [];
  const backup = await run.recovery?.openCopies().catch(async (error: unknown) => {
    if (!isFailure(error)) throw error;
    const what = `start applications without knowing which claims have their data in a backup: ${error.message}`;
    if (saved.wiped === undefined && saved.cluster !== undefined) {
      // The next run has to ask again, although it finds etcd running.
      await writeSaved(run, saved);
      await requireAgreement(run, what, error.hint ?? "castle backup list");
    }
    return undefined;
  });
  if (backup?.cluster === cluster) return [];
  const known = addBackupClaims(saved, backup).filter((one) => !present.includes(nameSaved(one)));
  const waiting = (await run.recovery?.selectWaiting(known)) ?? [];
  return known.filter(
    (one) =>
      maySurvive(one) ||
      waiting.includes(nameSaved(one)) ||
      saved.saves?.[nameSaved(one)] !== undefined ||
      findRestore(run.effects ?? [], nameSaved(one)) !== undefined,
  );
}

/** The claims that a new etcd would get if they have data somewhere. */
export async function listAwaitedClaims(
  run: ReadingRun,
  backup: Copies | undefined,
): Promise<readonly SavedClaim[]> {
  return addBackupClaims(await readSaved(run), backup);
}

export interface EtcdWithoutClaims {
  readonly cluster: string;
  readonly present: readonly string[];
}

/** Set if the running etcd has not been given the saved claims yet, for example after an interrupted rebuild. */
export async function findEtcdWithoutClaims(run: StoreRun, api: Api): Promise<EtcdWithoutClaims | undefined> {
  const { store, signal } = run;
  const saved = await readSaved(run);
  const isUnsaved = saved.cluster === undefined;
  if (isUnsaved && (await store.get("volumes-key")) === undefined) return undefined;
  const cluster = await readClusterUid(api, signal);
  if (cluster === saved.cluster || (await hasClaims(api, signal))) return undefined;
  const present = (await list(api, PersistentVolumeClaims, { signal })).map(formatId);
  return isUnsaved && present.length > 0 ? undefined : { cluster, present };
}

function addBackupClaims(
  { wiped = "", claims }: SavedClaims,
  backup: Copies | undefined,
): readonly SavedClaim[] {
  return backup === undefined || wiped > backup.taken ? claims : mergeClaims(backup.definitions, claims);
}

async function readSaved({ store }: ReadingRun): Promise<SavedClaims> {
  const more = ". If the cluster is running, castle up then records its current claims";
  return (await readIntactRecord(store, "saved-claims", savedClaimsShape, more)) ?? { claims: [] };
}

async function writeSaved({ store }: StoreRun, saved: SavedClaims): Promise<void> {
  const text = JSON.stringify(savedClaimsShape.parse(saved));
  if ((await store.get("saved-claims"))?.reveal() !== text)
    await store.put({ "saved-claims": new Secret(text) });
}
