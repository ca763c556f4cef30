import type { BackupDraft } from "../files/archive.ts";
import { CLOCK_TOLERANCE_MS } from "../files/clock.ts";
import { completeBackups } from "../files/complete-backups.ts";
import { toOrigin } from "../files/origin.ts";
import { placeAfter } from "../../../formats/backup/order.ts";
import { keepsAll, planRetention } from "../files/retention.ts";
import type { StoreRun, WrittenBackup } from "../files/store-backup.ts";
import { readBackups } from "../files/stored-backups.ts";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { ignoreFailure } from "../../../support/errors/failure.ts";
import { runStep } from "../../../support/journal/step.ts";
import { withApi } from "../../../clients/kubernetes/api.ts";
import { requireSecret } from "../../../clients/secrets/require-secret.ts";
import { PROGRESS_PREFIX } from "../../../formats/secrets/names.ts";
import { readAllSecrets, type SecretStore } from "../../../clients/secrets/store.ts";
import { listLocked } from "../../../spec/locked-files.ts";
import { listFileBytes } from "../../../spec/values.ts";
import { listStorageNodes } from "../../../spec/workload-nodes.ts";
import { decodeText } from "../../../support/decode-text.ts";
import type { Secret } from "../../../support/secret.ts";
import { activeConfig } from "../../../clients/talos/active-config.ts";
import { measureOwnError } from "../../../clients/talos/clock.ts";
import { clusterIdentity } from "../../../clients/talos/cluster-identity.ts";
import { readComponentImages, versionOfImage } from "../../../clients/talos/component-images.ts";
import { getVersion } from "../../../clients/talos/machine.ts";
import { readCredentials } from "../../../clients/talos/talosconfig.ts";
import { ensureVolumesKey } from "../volumes/repository.ts";
import { writeBackup } from "../volumes/write-backup.ts";
import type { CastleRun } from "../../infrastructure/castle-run.ts";
import { localKubeconfig } from "../../infrastructure/client-config.ts";
import { readInterruptedRestore, resumeCommand } from "../../infrastructure/ledger/unfinished.ts";
import { NodeClients } from "../../infrastructure/node-clients.ts";
import type { SaveRequest } from "../save/save-request.ts";
import { openVolumeRepository } from "../restore/open-repository.ts";
import { assertEtcdReadable, readEtcd, SNAPSHOT_STEP } from "./read-etcd.ts";
import type { Versions } from "../../../spec/versions.ts";

/** What a backup needs. */
export interface BackupRun
  extends Pick<CastleRun, "castle" | "infrastructure" | "store" | "signal">,
    StoreRun {
  /** castle.yaml, as its author wrote it. */
  readonly spec: string;
  /** The age identity that opens earlier backups. */
  readonly identity: Secret;
  readonly save?: SaveRequest | undefined;
}

export interface CreatedBackup extends WrittenBackup {
  readonly taken: Date;
  readonly objects: number;
  readonly versions: Versions;
}

/**
 * Writes etcd, secrets, spec and versions into one encrypted file, and the volumes into the repository next to it. Then
 * the retention rules delete older backups.
 * @throws CastleError lifecycle/not-raised, lifecycle/unfinished, talos/…, backup/…
 */
export async function createBackup(run: BackupRun): Promise<CreatedBackup> {
  const { castle, report } = run;
  const { secrets, bundle, talosconfig } = await openSecrets(run);
  for (const { bytes, message, hint } of listLocked(castle)) {
    if (!/\b(?:contents|manifest|data)"?:/.test(decodeText(bytes))) continue;
    report({
      type: "warning",
      message: `${message}. The backup includes this file, but not the files it references`,
      hint,
    });
  }
  const clients = new NodeClients(run, readCredentials(talosconfig));
  try {
    const { reading, clockError, versions } = await runStep(report, SNAPSHOT_STEP, async () => {
      const reading = await readEtcd(castle, clients, run.signal);
      const [client, call] = [await clients.trusted(reading.node), { signal: run.signal }];
      const [{ talos }, config = "", clockError = 0] = await Promise.all([
        getVersion(client, call),
        activeConfig(client, call),
        measureOwnError(client, call).catch(ignoreFailure),
      ]);
      // castle.yaml may be out of date, or edited for an upgrade.
      const kubernetes =
        versionOfImage(readComponentImages(config)["kube-apiserver"] ?? "") ?? castle.kubernetes.version;
      const detail = `${reading.history.objects} objects from ${reading.node.name}`;
      return { reading, clockError, versions: { talos, kubernetes }, detail };
    });
    const now = chooseClock(run, clockError);
    const taken = now();
    const { id: cluster, authority } = clusterIdentity(bundle);
    const { snapshot, history } = reading;
    const manifest = {
      format: 1,
      castle: castle.name,
      taken: taken.toISOString(),
      cluster,
      authority,
      ...versions,
      etcd: { revision: String(history.revision), objects: history.objects },
    } as const;
    const configuration = { spec: run.spec, files: listFileBytes(castle), secrets };
    const written = await writeWithVolumes({ ...run, now }, secrets, { manifest, snapshot, configuration });
    return { ...written, taken, objects: history.objects, versions };
  } finally {
    clients.close();
  }
}

/** The earlier of this machine's and the cluster's, by which fewer backups expire. */
function chooseClock({ now, report }: BackupRun, clockError: number): () => Date {
  if (Math.abs(clockError) <= CLOCK_TOLERANCE_MS) return now;
  report({
    type: "warning",
    message: `This machine's clock is ${Math.round(Math.abs(clockError) / 60_000)} minutes ${clockError > 0 ? "ahead of" : "behind"} the cluster's, so the backup's date may be wrong`,
    hint: "correct this machine's clock; if it is right, check the time servers in network.ntp",
  });
  return () => new Date(now().getTime() - Math.max(0, clockError));
}

type CheckRun = Pick<BackupRun, "castle" | "infrastructure" | "store" | "signal" | "save">;

/** The refusals of `createBackup` that depend on the cluster. Changes nothing. */
export async function assertBackupPossible(run: CheckRun): Promise<void> {
  const clients = new NodeClients(run, readCredentials((await openSecrets(run)).talosconfig));
  await assertEtcdReadable(run.castle, clients, run.signal).finally(() => clients.close());
}

export interface BackupSecrets {
  readonly secrets: Map<string, Secret>;
  readonly bundle: Secret;
  readonly talosconfig: Secret;
}

/** @throws CastleError lifecycle/not-raised, lifecycle/unfinished */
export async function openSecrets(run: CheckRun): Promise<BackupSecrets> {
  // A save deletes no backup.
  if (run.save === undefined) await assertVolumesRestored(run);
  const bundle = await requireSecret(run, "talos-secrets");
  const talosconfig = await requireSecret(run, "talosconfig");
  return { secrets: await readSecrets(run.store), bundle, talosconfig };
}

/** A backup would become the newest, and retention could delete the one that is being restored. */
async function assertVolumesRestored(run: CheckRun): Promise<void> {
  const restore = await readInterruptedRestore(run);
  if (restore?.volumes !== true) return;
  throw new CastleError("lifecycle/unfinished", {
    message: `Cluster ${run.castle.name} cannot be backed up until its volumes are restored`,
    hint: resumeCommand(restore),
  });
}

async function writeWithVolumes(
  run: BackupRun,
  secrets: Map<string, Secret>,
  draft: BackupDraft,
): Promise<WrittenBackup> {
  const { castle, storage, identity, retention } = run;
  if (!keepsAll(retention))
    await completeBackups(storage, await readBackups(storage, castle.name), { identity, saves: true });
  const kubeconfig = secrets.get("kubeconfig");
  const nodes = listStorageNodes(run.castle).map(({ name }) => name);
  if (kubeconfig === undefined) {
    if (nodes.length === 0) return writeBackup(run, draft);
    throw new CastleError("lifecycle/not-raised", {
      message: `The volumes of cluster ${run.castle.name} cannot be read: ${run.store.description} has no kubeconfig`,
      hint: "castle up",
    });
  }
  const openRepository = async () => {
    const key = await ensureVolumesKey(run.store, { storage, castle: castle.name }, identity);
    // The draft has this map, and is sealed after the volumes.
    for (const [name, value] of await readSecrets(run.store)) secrets.set(name, value);
    return openVolumeRepository(run, storage, key);
  };
  return withApi(await localKubeconfig(run, kubeconfig), (api) =>
    writeBackup({ ...run, cluster: { api, nodes, openRepository, selection: castle.backup.volumes } }, draft),
  );
}

/** Names of the backups that the retention rules would delete if a backup were taken now. */
export async function previewRetention(
  run: Pick<BackupRun, "castle" | "storage" | "retention" | "now" | "lineage">,
  loadIdentity: () => Promise<Secret>,
): Promise<readonly string[]> {
  const { castle, storage, retention, lineage, now } = run;
  const stored = await readBackups(storage, castle.name);
  if (stored.length === 0 || keepsAll(retention)) return [];
  const kept = await completeBackups(storage, stored, { identity: await loadIdentity(), saves: false });
  const origin = { ...toOrigin("", lineage), ...placeAfter(kept), hasVolumes: false };
  const next = { name: "", taken: now(), bytes: 0, proof: undefined, origin };
  return planRetention([next, ...kept], { lineage: lineage.id, retention, now: now() }, []).removed;
}

export async function readSecrets(store: SecretStore): Promise<Map<string, Secret>> {
  const values = Object.entries(await readAllSecrets(store)).filter(
    ([name]) => !name.startsWith(PROGRESS_PREFIX),
  );
  return new Map(values.flatMap(([name, value]) => (value === undefined ? [] : [[name, value] as const])));
}
