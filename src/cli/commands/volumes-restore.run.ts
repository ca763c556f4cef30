import type { HeldVolume } from "../../backup/contents.ts";
import { openStoredBackup } from "../../backup/rotated-secrets.ts";
import { type BackupLocation, findBackupFile, openBackupStorage, readBackup } from "../../context/backups.ts";
import type { CastleContext } from "../../context/context.ts";
import { loadUserIdentity } from "../../context/secret-store.ts";
import { loadCastle } from "../../context/spec-file.ts";
import { CastleError } from "../../errors/castle-error.ts";
import { openVolumeRepository } from "../../lifecycle/volumes/open-repository.ts";
import { planOneRestore, restoreOneVolume } from "../../lifecycle/volumes/restore-volumes.ts";
import { listStoppablePods } from "../../lifecycle/volumes/stop-workloads.ts";
import { changeVolumes } from "../../operations/change/change-volumes.ts";
import { listOwnBackups } from "../../operations/change/lost-disks.ts";
import { formatBytes } from "../../support/format.ts";
import { type Claim, formatClaim } from "../../volumes/layout.ts";
import { resolveClaim } from "../../volumes/names.ts";
import { listVolumes } from "../../volumes/overview.ts";
import { parseHeldClaim } from "../../volumes/restore-plan.ts";
import { findFullerCopies, openRestoreSource } from "../../volumes/restore-source.ts";
import type { FileFlags, OutputFlags, YesFlags } from "../flags.ts";
import { collectWarnings, createCommand } from "../output.ts";

interface RestoreFlags extends FileFlags, OutputFlags, YesFlags {
  readonly from?: string;
  readonly dryRun: boolean;
}

/** @throws CastleError volume/…, backup/… */
export const restoreVolume = createCommand(
  async (context, { file, from, dryRun, yes }: RestoreFlags, name: string) => {
    const loaded = await loadCastle(context, file);
    const { report, warnings } = collectWarnings(loaded.report);
    const castleContext = { ...loaded, report };
    let opening: ReturnType<typeof openSource> | undefined;
    const { plan } = await changeVolumes(
      castleContext,
      { dryRun, yes },
      {
        verb: "volumes restore",
        plan: async (access, overview) => {
          const present = listVolumes(overview).map(({ claim }) => claim);
          // Once, so that a newer backup does not replace the one that the user has agreed to.
          const backup = await (opening ??= openSource(castleContext, name, from, present));
          const { claim, bytes } = backup.source;
          const restore = planOneRestore(overview, backup.source);
          const pods = [...new Set((await listStoppablePods(access, [restore.claim])).map(({ pod }) => pod))];
          const replaced = restore.action === "replaced";
          const state = `the backup taken at ${backup.taken} (${formatBytes(bytes)})`;
          const what = [
            replaced
              ? `replace the data of ${claim} on ${restore.node} with ${state}`
              : `restore ${claim} to ${restore.node} from ${state}`,
            ...(pods.length === 0 ? [] : [`restart ${pods.join(", ")}`]),
          ].join(", and ");
          const effects = [{ kind: replaced ? "overwrite-volume" : "write-volume", claim } as const];
          const question = replaced ? what : undefined;
          return {
            ...backup,
            restore,
            pods,
            replaced,
            state,
            what,
            effects,
            question,
            disks: overview.disks,
          };
        },
        apply: async (access, { location, repository, source, restore, disks }, run) => {
          const { podEndpoint } = await openVolumeRepository(run, location.storage, repository.key);
          const command = `castle volumes restore ${source.claim} --from ${location.storage.description}/${location.name}`;
          await restoreOneVolume(
            { ...access, repository: { ...repository, podEndpoint }, command, disks },
            restore,
          );
        },
      },
    );
    const { location, taken, replaced, pods, state, what } = plan;
    const [{ claim, bytes }, { node }] = [plan.source, plan.restore];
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
  const { volumes, taken } = contents.manifest;
  const source = selectHeld(volumes?.held ?? [], name, present, location.name);
  return {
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
  const claims = held.map(parseHeldClaim);
  const fullName = claims.some((claim) => claim.name === name)
    ? formatClaim(resolveClaim(name, [...claims, ...present]))
    : name;
  const found = held.find(({ claim }) => claim === fullName);
  if (found !== undefined) return found;
  const others = [...new Set(claims.map(formatClaim))].join(", ");
  throw new CastleError("volume/not-found", {
    message: `${place} contains no volume ${JSON.stringify(name)}${others === "" ? "" : `, only ${others}`}`,
    hint: "castle backups lists the backups, and those of other clusters need --from, which takes a name from that list, a file or s3://BUCKET/KEY",
  });
}
