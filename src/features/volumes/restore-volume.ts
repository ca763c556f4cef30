import { find } from "../../clients/kubernetes/model/read.ts";
import { PersistentVolumeClaims } from "../../clients/kubernetes/model/storage.ts";
import { awaitCopy, endWaiting } from "../../cluster/backup/files/mark-copies.ts";
import { listConsistencyNotes } from "../../cluster/backup/files/consistency.ts";
import { cancelRestore, planCancellation } from "../../cluster/backup/restore/cancel-restore.ts";
import { openVolumeRepository } from "../../cluster/backup/restore/open-repository.ts";
import type { RecoveryRun } from "../../cluster/backup/restore/recovery-run.ts";
import { type ClaimRequest, resolveClaimRequest } from "../../cluster/backup/restore/resolve-request.ts";
import { restoreClaim } from "../../cluster/backup/restore/restore-claim.ts";
import { toRestoreEffect } from "../../cluster/backup/restore/restore-effects.ts";
import { planOneRestore, restoreOneVolume } from "../../cluster/backup/restore/restore-volumes.ts";
import { FOLDER_RESTORE_COMMAND } from "../../cluster/backup/volumes/holds.ts";
import { listVolumes, type Overview } from "../../cluster/backup/volumes/overview.ts";
import { parseHeldClaim } from "../../cluster/backup/restore/place-volumes.ts";
import { findDatabase } from "../../cluster/backup/volumes/selection.ts";
import { listStoppablePods, type VolumeAccess } from "../../cluster/backup/volumes/stop-workloads.ts";
import { noteRestores } from "../../cluster/backup/restore/backup-copies.ts";
import type { ChangeFlags } from "../../cluster/change/change.ts";
import type { CastleContext } from "../../cluster/context/context.ts";
import { requireInfrastructure } from "../../cluster/hypervisor/infrastructure.ts";
import { openSecretStore } from "../../cluster/secrets/secret-store.ts";
import { assertHasStorage } from "../../cluster/backup/volumes/inspect-volumes.ts";
import { type Effect, isOverwritten } from "../../cluster/infrastructure/effects.ts";
import { isSameClaim } from "../../cluster/volumes/names.ts";
import { type Claim, formatClaim } from "../../manifests/platform/storage/layout.ts";
import { known } from "../../spec/known.ts";
import { ignoreFailure } from "../../support/errors/failure.ts";
import { formatBytes } from "../../support/format.ts";
import { changeVolumes } from "./change-volumes.ts";
import {
  checkSources,
  findClaimBackup,
  type ClaimBackup,
} from "../../cluster/backup/restore/find-claim-backup.ts";
import type { Copy } from "../../cluster/backup/volumes/claims/volume-content.ts";

export interface VolumeRestoreOptions extends Pick<ClaimRequest, "as" | "class"> {
  readonly dryRun: boolean;
  readonly yes: boolean;
  /** The backup; by default the newest one that has the volume. */
  readonly backup?: string;
  /** The location of the backups. Without `backup`, it may also be a backup. */
  readonly from?: string;
}

export interface RestoredVolume {
  readonly claim: string;
  readonly node: string;
  readonly replaced: boolean;
  readonly pods: readonly string[];
  readonly state: string;
  readonly what: string;
  readonly source: Copy;
}

/** Restores one volume from a backup, and returns the plan. @throws CastleError volume/…, backup/… */
export async function restoreVolume(
  context: CastleContext,
  name: string,
  options: VolumeRestoreOptions,
): Promise<RestoredVolume> {
  const { from, backup: wanted, dryRun, yes, ...target } = options;
  let opening: Promise<ClaimBackup> | undefined;
  let written: string | undefined;
  const { plan } = await changeVolumes(
    context,
    { dryRun, yes },
    {
      verb: "volumes restore",
      isForAnyClass: true,
      plan: async (access, overview) => {
        const present = listVolumes(overview).map(({ claim }) => claim);
        const run = {
          ...context,
          store: openSecretStore(context),
          infrastructure: await requireInfrastructure(context),
        };
        // Once, so that a newer backup does not replace the one that the user has agreed to.
        const backup = await (opening ??= findClaimBackup(
          context,
          name,
          { from, backup: wanted, run },
          present,
        ));
        const request = { ...backup, ...target };
        const method = (await isFolderRestore(access, overview, request))
          ? planFolder(context, overview, request)
          : await planThroughClaim(access, request);
        const { claim, claims, place, replaced, effects } = method;
        const pods = [...new Set((await listStoppablePods(access, claims)).map(({ pod }) => pod))];
        const { source } = backup;
        const copies = await checkSources(backup, effects);
        const notes = [...(method.notes ?? []), ...listConsistencyNotes(copies)];
        const state = `the backup${claim === source.claim ? "" : ` of ${source.claim}`} taken at ${source.taken} (${formatBytes(source.bytes)})`;
        const names = claims.map(formatClaim).filter((one) => isOverwritten(effects, one));
        const what = [
          replaced
            ? `replace the data of ${names.join(", ")} on ${place} with ${state}`
            : `restore ${claim} to ${place} from ${state}`,
          ...(pods.length === 0 ? [] : [`restart ${pods.join(", ")}`]),
        ].join(", and ");
        return { ...backup, ...method, notes, pods, state, what, question: replaced ? what : undefined };
      },
      apply: async (access, { write, source: { repository }, held, effects }, run) => {
        const restores = effects.filter((one) => one.kind === "restore-volume");
        // A location that is read-only or full must not stop a restore.
        for (const { claim, snapshot } of restores)
          await awaitCopy(repository, known(held.find((one) => one.snapshot === snapshot)), claim).catch(
            ignoreFailure,
          );
        written = await write(access, run);
        await endWaiting(
          repository,
          restores.map(({ claim }) => claim),
        ).catch(ignoreFailure);
      },
    },
  );
  const { claim, replaced, pods, state, what, source } = plan;
  return { claim, node: written ?? plan.node, replaced, pods, state, what, source };
}

export interface CanceledRestore {
  readonly claim: string;
  readonly canceled: boolean;
  readonly mayBeReplaced: boolean;
}

/** Ends an unfinished restore without writing the backup, and returns the plan. */
export async function cancelVolumeRestore(
  context: CastleContext,
  name: string,
  flags: ChangeFlags,
): Promise<CanceledRestore> {
  const { plan } = await changeVolumes(context, flags, {
    verb: "volumes restore",
    isForAnyClass: true,
    plan: async (access, overview) => {
      const planned = await planCancellation(access, overview, name);
      const effects = planned.holds.map(
        (hold): Effect => ({ kind: "check-volume", claim: formatClaim(hold.claim) }),
      );
      return { ...planned, effects, isEmpty: planned.holds.length === 0 && planned.folder === undefined };
    },
    apply: async (access, planned, run) => {
      await cancelRestore(access, run, planned);
      await noteRestores(
        context,
        run,
        [planned, ...planned.holds].map(({ claim }) => formatClaim(claim)),
      );
    },
  });
  return { claim: formatClaim(plan.claim), canceled: !plan.isEmpty, mayBeReplaced: plan.isLate };
}

interface Method {
  readonly claim: string;
  /** All claims whose pods stop. */
  readonly claims: readonly Claim[];
  readonly effects: readonly Effect[];
  readonly notes?: readonly string[];
  readonly node: string;
  readonly place: string;
  readonly replaced: boolean;
  readonly savesLater?: boolean;
  /** @returns the node on which it was written */
  readonly write: (access: VolumeAccess, run: RecoveryRun) => Promise<string>;
}

/** A folder of a data disk needs no claim, and its pods keep running during the transfer. */
async function isFolderRestore(
  { api, signal }: VolumeAccess,
  { claims, holds }: Overview,
  request: ClaimRequest,
): Promise<boolean> {
  if ((request.source.source ?? request.as ?? request.class) !== undefined) return false;
  const claim = parseHeldClaim(request.source);
  if (holds.some((hold) => hold.recovery !== undefined && isSameClaim(hold.claim, claim))) return false;
  const found = await find(api, PersistentVolumeClaims, { ...claim, signal });
  // The claims of a database are restored together, and on a new timeline.
  if (found !== undefined && findDatabase(found.metadata) !== undefined) return false;
  return found === undefined || claims.some((one) => isSameClaim(one.claim, claim));
}

function planFolder(
  { castle }: CastleContext,
  overview: Overview,
  { source: held, backup }: ClaimRequest,
): Method {
  assertHasStorage(castle);
  const restore = planOneRestore(overview, held);
  const { claim, node } = restore;
  const command = `${FOLDER_RESTORE_COMMAND} ${held.claim} --from ${backup}`;
  const write: Method["write"] = async (access, run) => {
    const repository = await openVolumeRepository(run, held.repository.storage, held.repository.key);
    await restoreOneVolume(
      { ...run, ...access, repository, command, disks: overview.disks },
      restore,
      run.save,
    );
    run.recovery?.results.push(restore);
    return node;
  };
  const replaced = restore.action === "replaced";
  const effects: readonly Effect[] = [
    { kind: replaced ? "overwrite-volume" : "write-volume", claim: held.claim },
    toRestoreEffect(held.claim, held, backup, { ifEmpty: false }),
  ];
  return {
    claim: held.claim,
    claims: [claim],
    effects,
    node,
    place: node,
    replaced,
    write,
    savesLater: true,
  };
}

async function planThroughClaim(access: VolumeAccess, request: ClaimRequest): Promise<Method> {
  const plan = await resolveClaimRequest(access, request);
  const claims = plan.recoveries.map(({ saved }) => saved.claim);
  const { volumeName, storageClassName } = claims[0]?.spec ?? {};
  return {
    claim: formatClaim(plan.claim),
    claims: claims.map(({ metadata }) => metadata),
    node: request.source.node,
    place: volumeName === undefined ? `a new volume of the class ${storageClassName}` : "the same storage",
    replaced: plan.replaced,
    effects: plan.effects,
    notes: plan.notes,
    write: async ({ api }, run) => (await restoreClaim(run, api, plan)).node,
  };
}
