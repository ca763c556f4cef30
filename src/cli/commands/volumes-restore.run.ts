import type { HeldVolume } from "../../backup/contents.ts";
import { openStoredBackup } from "../../backup/rotated-secrets.ts";
import { type BackupLocation, findBackupFile, openBackupStorage, readBackup } from "../../context/backups.ts";
import { changeCastle } from "../../operations/change/change-castle.ts";
import type { CastleContext } from "../../context/context.ts";
import { loadUserIdentity } from "../../context/secret-store.ts";
import { loadCastle } from "../../context/spec-file.ts";
import { inspectVolumes } from "../../context/volumes.ts";
import { CastleError } from "../../errors/castle-error.ts";
import { openVolumeRepository } from "../../lifecycle/volumes/open-repository.ts";
import { planOneRestore, restoreOneVolume } from "../../lifecycle/volumes/restore-volumes.ts";
import { listStoppablePods } from "../../lifecycle/volumes/stop-workloads.ts";
import { formatBytes } from "../../support/format.ts";
import { type Claim, formatClaim } from "../../volumes/layout.ts";
import { resolveClaim } from "../../volumes/names.ts";
import { listVolumes } from "../../volumes/overview.ts";
import { parseHeldClaim } from "../../volumes/restore-plan.ts";
import { findFullerCopies, openRestoreSource } from "../../volumes/restore-source.ts";
import { confirm } from "../confirm.ts";
import type { FileFlags, OutputFlags, YesFlags } from "../flags.ts";
import { collectWarnings, createCommand } from "../output.ts";
import { listOwnBackups } from "../../operations/change/lost-disks.ts";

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
    const { backup, planned, pods } = await inspectVolumes(castleContext, async (access, overview) => {
      const found = await openSource(
        castleContext,
        name,
        from,
        listVolumes(overview).map(({ claim }) => claim),
      );
      const restore = planOneRestore(overview, found.source);
      const consumers = await listStoppablePods(access, [restore.claim]);
      return { backup: found, planned: restore, pods: [...new Set(consumers.map(({ pod }) => pod))] };
    });
    const { source, location, taken } = backup;
    const { claim, bytes } = source;
    const { node } = planned;
    const replaced = planned.action === "replaced";
    const state = `the backup taken at ${taken} (${formatBytes(bytes)})`;
    const what = [
      replaced
        ? `replace the data of ${claim} on ${node} with ${state}`
        : `restore ${claim} to ${node} from ${state}`,
      ...(pods.length === 0 ? [] : [`restart ${pods.join(", ")}`]),
    ].join(", and ");
    if (!dryRun) {
      if (replaced) await confirm(context, yes, what);
      await changeCastle(castleContext, { verb: "volumes restore" }, async (run) => {
        const { podEndpoint } = await openVolumeRepository(run, location.storage, backup.repository.key);
        const repository = { ...backup.repository, podEndpoint };
        const command = `castle volumes restore ${claim} --from ${location.storage.description}/${location.name}`;
        // The disks may have changed before the lock was taken.
        await inspectVolumes(
          { ...loaded, report: run.report, signal: run.signal },
          async (access, overview) => {
            const restore = planOneRestore(overview, source);
            if (!replaced && restore.action === "replaced")
              await confirm(context, yes, `replace the new data of ${claim}`);
            await restoreOneVolume({ ...access, repository, command, disks: overview.disks }, restore);
          },
        );
      });
    }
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
