import type { HeldVolume } from "../../backup/contents.ts";
import { openStoredBackup } from "../../backup/rotated-secrets.ts";
import { type BackupLocation, findBackupFile, openBackupStorage, readBackup } from "../../context/backups.ts";
import type { CastleContext } from "../../context/context.ts";
import { loadUserIdentity } from "../../context/secret-store.ts";
import { loadCastle } from "../../context/spec-file.ts";
import { assertHasStorage } from "../../context/volumes.ts";
import { CastleError } from "../../errors/castle-error.ts";
import { find } from "../../kubernetes/model/read.ts";
import { PersistentVolumeClaims } from "../../kubernetes/model/storage.ts";
import type { CastleRun } from "../../lifecycle/castle-run.ts";
import { openVolumeRepository } from "../../lifecycle/volumes/open-repository.ts";
import { type ClaimRequest, planClaimRestore, restoreClaim } from "../../lifecycle/volumes/restore-claim.ts";
import { planOneRestore, restoreOneVolume } from "../../lifecycle/volumes/restore-volumes.ts";
import { changeVolumes } from "../../operations/change/change-volumes.ts";
import { listOwnBackups } from "../../operations/change/lost-disks.ts";
import { formatBytes } from "../../support/format.ts";
import type { Copy } from "../../volumes/claims/volume-content.ts";
import { type Claim, formatClaim } from "../../volumes/layout.ts";
import { isSameClaim, resolveClaim } from "../../volumes/names.ts";
import { listVolumes, type Overview } from "../../volumes/overview.ts";
import { parseHeldClaim } from "../../volumes/restore-plan.ts";
import { findFullerCopies, openRestoreSource } from "../../volumes/restore-source.ts";
import { listStoppablePods, type VolumeAccess } from "../../volumes/stop-workloads.ts";
import type { FileFlags, OutputFlags, YesFlags } from "../flags.ts";
import { collectWarnings, createCommand } from "../output.ts";

interface RestoreFlags extends FileFlags, OutputFlags, YesFlags, Pick<ClaimRequest, "as" | "class"> {
  readonly from?: string;
  readonly dryRun: boolean;
}

/** @throws CastleError volume/…, backup/… */
export const restoreVolume = createCommand(
  async (context, { file, from, dryRun, yes, ...target }: RestoreFlags, name: string) => {
    const loaded = await loadCastle(context, file);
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
          const { claim, claims, place, replaced } = method;
          const pods = [...new Set((await listStoppablePods(access, claims)).map(({ pod }) => pod))];
          const state = `the backup${claim === backup.source.claim ? "" : ` of ${backup.source.claim}`} taken at ${backup.taken} (${formatBytes(backup.source.bytes)})`;
          const names = claims.map(formatClaim).join(", ");
          const what = [
            replaced
              ? `replace the data of ${names} on ${place} with ${state}`
              : `restore ${claim} to ${place} from ${state}`,
            ...(pods.length === 0 ? [] : [`restart ${pods.join(", ")}`]),
          ].join(", and ");
          const effects = claims.map(
            (one) =>
              ({ kind: replaced ? "overwrite-volume" : "write-volume", claim: formatClaim(one) }) as const,
          );
          return { ...backup, ...method, pods, state, what, effects, question: replaced ? what : undefined };
        },
        apply: async (access, { location, repository, source, taken, write }, run) => {
          const { podEndpoint } = await openVolumeRepository(run, location.storage, repository.key);
          written = await write(
            access,
            { ...source, taken, repository: { ...repository, podEndpoint } },
            run,
          );
        },
      },
    );
    const { claim, location, taken, replaced, pods, state, what } = plan;
    const [{ bytes }, node] = [plan.source, written ?? plan.node];
    return {
      kind: "VolumeRestored",
      data: {
        castle: loaded.castle.name,
        claim,
        dryRun,
        bytes,
        node,
        backup: location.name,
        taken,
        replaced,
        pods,
        warnings,
      },
      text: dryRun ? `This would ${what}` : `${claim} on ${node} was restored from ${state}`,
    };
  },
);

interface Method {
  readonly claim: string;
  /** All claims whose data changes. */
  readonly claims: readonly Claim[];
  readonly node: string;
  readonly place: string;
  readonly replaced: boolean;
  /** @returns the node on which it was written */
  readonly write: (access: VolumeAccess, copy: Copy, run: CastleRun) => Promise<string>;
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
  return (
    claims.some((one) => isSameClaim(one.claim, claim)) ||
    (await find(api, PersistentVolumeClaims, { ...claim, signal })) === undefined
  );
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
  const write: Method["write"] = (access, { repository }) =>
    restoreOneVolume({ ...access, repository, command, disks: overview.disks }, restore).then(() => node);
  return {
    claim: held.claim,
    claims: [claim],
    node,
    place: node,
    replaced: restore.action === "replaced",
    write,
  };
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
    write: async ({ api }, copy, run) => (await restoreClaim(run, api, plan, copy)).node,
  };
}

/** @param present the cluster's claims: a short name must be unique among them too */
async function openSource(
  context: CastleContext,
  name: string,
  from: string | undefined,
  present: readonly Claim[],
) {
  const location =
    from === undefined || from === "newest"
      ? await findNewest(context, name, present)
      : ((await findBackupFile(context, from)) ?? { storage: openBackupStorage(context), name: from });
  const contents = await openStoredBackup(
    location,
    await readBackup(location),
    await loadUserIdentity(context, location.name),
  );
  const { volumes, taken, claims } = contents.manifest;
  const source = selectHeld(volumes?.held ?? [], name, present, location.name);
  return {
    backup: `${location.storage.description}/${location.name}`,
    held: volumes?.held ?? [],
    definitions: claims?.definitions ?? [],
    source,
    location,
    taken,
    repository: await openRestoreSource(location.storage, contents, [source]),
  };
}

async function findNewest(
  context: CastleContext,
  name: string,
  present: readonly Claim[],
): Promise<BackupLocation> {
  const storage = openBackupStorage(context);
  const backups = await listOwnBackups(context, storage);
  const copies = backups.flatMap((backup) =>
    (backup.volumes?.held ?? []).map((held) => ({ ...held, backup: backup.name })),
  );
  const newest = selectHeld(copies, name, present, storage.description);
  for (const { claim, ...warning } of findFullerCopies(backups, newest.backup))
    if (claim === newest.claim) context.report({ type: "warning", ...warning });
  return { storage, name: newest.backup };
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
