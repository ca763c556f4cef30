import { posix } from "node:path";
import { awaitCopy, endWaiting } from "../../cluster/backup/files/awaited-copies.ts";
import type { HeldVolume } from "../../cluster/backup/files/contents.ts";
import { findFullerCopy } from "../../cluster/backup/files/copies.ts";
import type { ChangeFlags } from "../../cluster/change/change.ts";
import { addStoredAccess, openBackupStorage } from "../../cluster/context/backups.ts";
import type { CastleContext } from "../../cluster/context/context.ts";
import { openSecretStore } from "../../cluster/context/secret-store.ts";
import { loadCastle } from "../../cluster/context/spec-file.ts";
import { assertHasStorage } from "../../cluster/context/volumes.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { ignoreFailure } from "../../support/errors/failure.ts";
import { find } from "../../clients/kubernetes/model/read.ts";
import { PersistentVolumeClaims } from "../../clients/kubernetes/model/storage.ts";
import { type Effect, isOverwritten } from "../../cluster/infrastructure/effects.ts";
import { cancelRestore, planCancellation } from "../../cluster/backup/recovery/cancel-restore.ts";
import { openVolumeRepository } from "../../cluster/backup/recovery/open-repository.ts";
import type { RecoveryRun } from "../../cluster/backup/recovery/recovery-run.ts";
import {
  type ClaimRequest,
  planClaimRestore,
  restoreClaim,
} from "../../cluster/backup/recovery/restore-claim.ts";
import { toRestoreEffect } from "../../cluster/backup/recovery/restore-effects.ts";
import { planOneRestore, restoreOneVolume } from "../../cluster/backup/recovery/restore-volumes.ts";
import { createCopyReader, listOwnCopies, noteRestores } from "../../cluster/change/backup-copies.ts";
import { changeVolumes } from "../../features/volumes/change-volumes.ts";
import { known } from "../../spec/known.ts";
import { formatBytes } from "../../support/format.ts";
import { type Claim, formatClaim } from "../../manifests/platform/storage/layout.ts";
import { isSameClaim, resolveClaim } from "../../cluster/volumes/names.ts";
import { listVolumes, type Overview } from "../../cluster/backup/volumes/overview.ts";
import { parseHeldClaim } from "../../cluster/backup/volumes/restore-plan.ts";
import { assertSnapshotsExist } from "../../cluster/backup/volumes/repository.ts";
import { locateBackup } from "../../cluster/backup/volumes/claims/copies.ts";
import { findDatabase } from "../../cluster/backup/volumes/selection.ts";
import { listStoppablePods, type VolumeAccess } from "../../cluster/backup/volumes/stop-workloads.ts";
import type { FileFlags, OutputFlags, YesFlags } from "../flags.ts";
import { collectWarnings, createCommand, type ResultOf } from "../output.ts";

interface RestoreFlags extends FileFlags, OutputFlags, YesFlags, Pick<ClaimRequest, "as" | "class"> {
  readonly from?: string;
  readonly dryRun: boolean;
  readonly cancel: boolean;
}

/** @throws CastleError volume/…, backup/… */
export const restoreVolume = createCommand(
  async (context, { file, from, dryRun, yes, cancel, ...target }: RestoreFlags, name: string) => {
    const loaded = await loadCastle(context, file);
    if (cancel && (from ?? target.as ?? target.class) !== undefined)
      throw new CastleError("command/usage", { message: "--cancel takes none of --from, --as, and --class" });
    if (cancel) return cancelVolumeRestore(loaded, { dryRun, yes }, name);
    const { report, warnings } = collectWarnings(loaded.report);
    const castleContext = { ...loaded, report };
    let opening: ReturnType<typeof openSource> | undefined;
    let written: string | undefined;
    const { plan } = await changeVolumes(
      castleContext,
      { dryRun, yes },
      {
        verb: "volumes restore",
        isForAnyClass: true,
        plan: async (access, overview) => {
          const present = listVolumes(overview).map(({ claim }) => claim);
          // Once, so that a newer backup does not replace the one that the user has agreed to.
          const backup = await (opening ??= openSource(castleContext, name, from, present));
          const request = { ...backup, ...target };
          const method = (await isFolderRestore(access, overview, request))
            ? planFolder(loaded, overview, request)
            : await planThroughClaim(access, request);
          const { claim, claims, place, replaced, effects } = method;
          const pods = [...new Set((await listStoppablePods(access, claims)).map(({ pod }) => pod))];
          const { source } = backup;
          await checkSources(castleContext, backup, effects);
          const state = `the backup${claim === source.claim ? "" : ` of ${source.claim}`} taken at ${source.taken} (${formatBytes(source.bytes)})`;
          const names = claims.map(formatClaim).filter((one) => isOverwritten(effects, one));
          const what = [
            replaced
              ? `replace the data of ${names.join(", ")} on ${place} with ${state}`
              : `restore ${claim} to ${place} from ${state}`,
            ...(pods.length === 0 ? [] : [`restart ${pods.join(", ")}`]),
          ].join(", and ");
          return { ...backup, ...method, pods, state, what, question: replaced ? what : undefined };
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
    const { claim, replaced, pods, state, what } = plan;
    const [{ bytes, backup, taken }, node] = [plan.source, written ?? plan.node];
    return {
      kind: "VolumeRestored",
      data: {
        castle: loaded.castle.name,
        claim,
        dryRun,
        bytes,
        node,
        backup,
        taken,
        replaced,
        pods,
        warnings,
      },
      text: dryRun ? `This would ${what}` : `${claim} on ${node} was restored from ${state}`,
    };
  },
);

async function cancelVolumeRestore(
  context: CastleContext,
  flags: ChangeFlags,
  name: string,
): Promise<ResultOf<"VolumeRestoreCanceled">> {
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
  const [claim, { dryRun }, { isEmpty, isLate }] = [formatClaim(plan.claim), flags, plan];
  const outcome = isLate
    ? "It was interrupted in its last step, so the volume may already have the backup's data"
    : "The backup is not written to its volume";
  return {
    kind: "VolumeRestoreCanceled",
    data: { castle: context.castle.name, claim, dryRun, canceled: !isEmpty, mayBeReplaced: isLate },
    text: isEmpty
      ? `${claim} has no unfinished restore`
      : `${dryRun ? `This would cancel the restore of ${claim}` : `The restore of ${claim} is canceled`}. ${outcome}`,
  };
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
  const command = `castle volumes restore ${held.claim} --from ${backup}`;
  const write: Method["write"] = async (access, run) => {
    const repository = await openVolumeRepository(run, held.repository.storage, held.repository.key);
    await restoreOneVolume({ ...run, ...access, repository, command, disks: overview.disks }, restore);
    run.recovery?.results.push(restore);
    return node;
  };
  const replaced = restore.action === "replaced";
  const effects: readonly Effect[] = [
    { kind: replaced ? "overwrite-volume" : "write-volume", claim: held.claim },
    toRestoreEffect(held.claim, held, backup, { ifEmpty: false }),
  ];
  return { claim: held.claim, claims: [claim], effects, node, place: node, replaced, write };
}

async function planThroughClaim(access: VolumeAccess, request: ClaimRequest): Promise<Method> {
  const plan = await planClaimRestore(access, request);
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

/** @param present the cluster's claims: a short name must be unique among them too */
async function openSource(
  context: CastleContext,
  name: string,
  from: string | undefined,
  present: readonly Claim[],
) {
  const store = openSecretStore(context);
  const {
    backup: named,
    foreignOrigin,
    outdated,
  } = from === undefined || from === "newest"
    ? await findNewest(context, name, present)
    : { backup: from, foreignOrigin: undefined, outdated: [] };
  const { copies = [], definitions = [] } = (await createCopyReader(context, store)(named)) ?? {};
  const held = copies.flatMap((copy) =>
    copy.backup === posix.basename(named) ? { ...copy, foreignOrigin } : [],
  );
  const source = selectHeld(held, name, present, posix.basename(named));
  return { backup: locateBackup(source), copies, held, definitions, source, outdated };
}

/** Opens each snapshot that the plan writes, and warns of those that have lost most of their data. */
async function checkSources(
  { report }: CastleContext,
  { held, copies }: Awaited<ReturnType<typeof openSource>>,
  effects: readonly Effect[],
): Promise<void> {
  for (const copy of held) {
    if (!effects.some((one) => one.kind === "restore-volume" && one.snapshot === copy.snapshot)) continue;
    await assertSnapshotsExist(copy.repository, [copy.snapshot]);
    const fuller = findFullerCopy(copies, copy);
    if (fuller !== undefined) report({ type: "warning", message: fuller.message, hint: fuller.hint });
  }
}

async function findNewest(given: CastleContext, name: string, present: readonly Claim[]) {
  const store = openSecretStore(given);
  const storage = openBackupStorage(await addStoredAccess(given, store));
  const { copies } = await listOwnCopies(given, store, storage);
  const newest = selectHeld(copies, name, present, storage.description);
  const other = copies.find(
    ({ claim, taken, foreignOrigin }) =>
      claim === newest.claim && foreignOrigin !== undefined && new Date(taken) > new Date(newest.taken),
  );
  if (other !== undefined) {
    const message = `A newer backup of ${other.claim} is not used: it is from another origin, ${other.foreignOrigin}`;
    given.report({ type: "warning", message, hint: `to use it, add --from ${other.backup}` });
  }
  const outdated = copies.flatMap(({ claim, taken, foreignOrigin }) =>
    taken > newest.taken && foreignOrigin === newest.foreignOrigin ? claim : [],
  );
  return { ...newest, outdated, backup: `${storage.description}/${newest.backup}` };
}

function selectHeld<T extends HeldVolume>(
  held: readonly T[],
  name: string,
  present: readonly Claim[],
  place: string,
): T {
  const claims = held
    .flatMap(({ claim, covers = [] }) => [claim, ...covers])
    .map((claim) => parseHeldClaim({ claim }));
  const fullName = claims.some((claim) => claim.name === name)
    ? formatClaim(resolveClaim(name, [...claims, ...present]))
    : name;
  const found = held.find(({ claim, covers = [] }) => claim === fullName || covers.includes(fullName));
  if (found !== undefined) return found;
  const others = [...new Set(claims.map(formatClaim))].join(", ");
  throw new CastleError("volume/not-found", {
    message: `${place} contains no volume ${JSON.stringify(name)}${others === "" ? "" : `, only ${others}`}`,
    hint: "castle backup list shows the backups, and those of other clusters need --from, which takes a name from that list, a file or s3://BUCKET/KEY",
  });
}
