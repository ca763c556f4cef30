import type { BackupContents } from "../../formats/backup/contents.ts";
import { assertRestorable, checkInstalledTalos, findRotated } from "../../cluster/backup/files/restorable.ts";
import type { EtcdHistory } from "../../clients/etcd/history.ts";
import { parseBackupName } from "../../formats/backup/file-name.ts";
import { isNewer } from "../../formats/backup/order.ts";
import { type Origin, readOrigin } from "../../formats/backup/origin.ts";
import { isFromFuture } from "../../cluster/backup/files/clock.ts";
import { selectBackups } from "../../cluster/backup/files/newest-backups.ts";
import { recallLineage } from "../../cluster/backup/lineage/lineage.ts";
import { findStaleLocation } from "../../cluster/backup/lineage/stale-location.ts";
import { describeUsualPlace } from "../../cluster/backup/location/folder.ts";
import { readBackups } from "../../cluster/backup/files/stored-backups.ts";
import { type BackupLocation, identifyReader } from "../../cluster/backup/find-backups.ts";
import type { CastleContext } from "../../cluster/context/context.ts";
import { findInfrastructure } from "../../cluster/hypervisor/infrastructure.ts";
import { openSecretStore } from "../../cluster/secrets/secret-store.ts";
import { ignoreFailure } from "../../support/errors/failure.ts";
import { runStep } from "../../support/journal/step.ts";
import { parseHistory } from "../../cluster/backup/take/read-etcd.ts";
import type { CastleRun } from "../../cluster/infrastructure/castle-run.ts";
import { assertBackupCni } from "../../cluster/platform/pod-network/guard.ts";
import { clusterIdentity } from "../../clients/talos/cluster-identity.ts";
import { getVersion } from "../../clients/talos/machine.ts";
import { findDataLoss, type FoundLoss } from "./data-loss.ts";
import type { DataLoss } from "./documents.ts";
import { openNodeClients } from "./restore-secrets.ts";
import { readStorageObjects, type StorageSource } from "./storage/check-storage.ts";
import { damagedError } from "../../clients/etcd/integrity.ts";

/** Verifies the whole backup, and compares it with the running cluster to find out what a restore would lose. */
export async function checkBackup(
  context: CastleContext,
  location: BackupLocation,
  contents: BackupContents,
  { allowOld, acceptDataLoss }: { readonly allowOld: boolean; readonly acceptDataLoss: boolean },
): Promise<{ readonly loss: DataLoss; readonly storage: StorageSource; readonly origin: Origin }> {
  const { castle, now, report, signal } = context;
  const store = openSecretStore(context, report);
  return runStep(report, { id: "backup", title: `Backup ${location.name}` }, async () => {
    const history = parseHistory(contents.snapshot, location.name);
    const [bundle, stored, backups] = [
      contents.secrets.get("talos-secrets"),
      await store.get("talos-secrets"),
      await readBackups(location.storage, castle.name, 0),
    ];
    if (bundle === undefined) {
      throw damagedError(
        `${location.name} contains no Talos secrets, so a cluster cannot be restored from it`,
      );
    }
    const isRotated = (await findRotated(store, contents.secrets)) !== undefined;
    // Not the date that 0.6.0 may have corrected, which only gave the order.
    const taken = parseBackupName(location.name)?.taken ?? new Date(contents.manifest.taken);
    const own = backups.find(({ name }) => name === location.name);
    const origin = own?.origin ?? readOrigin(contents);
    const reader = { ...(await identifyReader(context)), clusters: [contents.manifest.cluster] };
    const [newest] = selectBackups(backups, reader);
    const isOutdated = newest !== undefined && isNewer(newest, own ?? { taken });
    assertRestorable(
      { name: location.name, manifest: contents.manifest, identity: clusterIdentity(bundle) },
      {
        castle,
        known: stored && clusterIdentity(isRotated ? bundle : stored),
        newer: isOutdated
          ? `there is a newer backup from ${newest.taken.toISOString()}`
          : await explainStale(context, location),
        now: now(),
        allowOld,
      },
    );
    const keys = history.keysAt();
    assertBackupCni(castle, location.name, keys);
    const { loss, live } = await compareWithCluster(context, location.name, contents, history);
    const index = own === undefined ? 0 : backups.indexOf(own);
    const contradicts = backups.slice(0, index).some((later) => later.taken < taken);
    const storage = {
      keys,
      backup: await readStorageObjects(keys, signal),
      live: live && (await readStorageObjects(live, signal)),
      taken,
      isDateInDoubt: contradicts || own?.origin?.taken !== undefined || isFromFuture({ taken }, now()),
      acceptDataLoss,
    };
    return { loss, storage, origin, detail: `${history.objects} objects from ${contents.manifest.taken}` };
  });
}

/** Says so if this is the usual location, and it lacks the last backup that the cluster remembers. */
async function explainStale(
  context: CastleContext,
  { storage }: BackupLocation,
): Promise<string | undefined> {
  if (storage.description !== describeUsualPlace(context)) return undefined;
  const [store, infrastructure] = [openSecretStore(context), await findInfrastructure(context)];
  const { lineage } = await recallLineage({ ...context, store, infrastructure });
  return (await findStaleLocation({ storage, castle: context.castle.name }, lineage))?.message;
}

async function compareWithCluster(
  context: CastleContext,
  name: string,
  contents: BackupContents,
  history: EtcdHistory,
): Promise<FoundLoss> {
  const { castle, signal } = context;
  const infrastructure = await findInfrastructure(context);
  if (infrastructure === undefined) return { loss: { kind: "unknown", reason: "its lab is not up" } };
  const run = { castle, infrastructure, store: openSecretStore(context), signal };
  const [installed, loss] = await Promise.all([
    readInstalledTalos(run, contents),
    findDataLoss(run, history),
  ]);
  const warning = checkInstalledTalos({ name, manifest: contents.manifest }, installed);
  if (warning !== undefined) context.report({ type: "warning", ...warning });
  return loss;
}

/** Milliseconds for a node that may no longer exist to report its version. */
const VERSION_TIMEOUT_MS = 2_000;

/** The Talos versions of the nodes that respond. */
async function readInstalledTalos(
  run: Pick<CastleRun, "castle" | "infrastructure" | "store" | "signal">,
  { secrets }: Pick<BackupContents, "secrets">,
): Promise<readonly { readonly node: string; readonly talos: string }[]> {
  const clients = await openNodeClients(run, secrets);
  const settings = { signal: run.signal, deadline: VERSION_TIMEOUT_MS };
  const versions = await Promise.all(
    run.castle.nodes.map(async (node) => {
      const version = await getVersion(await clients.trusted(node), settings).catch(ignoreFailure);
      return version === undefined ? [] : [{ node: node.name, talos: version.talos }];
    }),
  ).finally(() => clients.close());
  return versions.flat();
}
