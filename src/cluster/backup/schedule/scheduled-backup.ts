import { readFile, stat } from "node:fs/promises";
import { join } from "node:path";
import { z } from "zod";
import type { Lineage } from "../../../formats/backup/lineage.ts";
import { deriveLineage } from "../../../formats/backup/origin.ts";
import type { StoreRun, WrittenBackup } from "../files/store-backup.ts";
import { readClusterLineage, writeClusterLineage } from "../lineage/cluster-record.ts";
import { assertNotStale } from "../lineage/stale-location.ts";
import { createS3Storage, parseS3Address } from "../../../clients/storage/s3/s3.ts";
import { parseSftpAddress } from "../../../clients/storage/sftp/address.ts";
import { createSftpStorage } from "../../../clients/storage/sftp/sftp.ts";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { isFailure } from "../../../support/errors/failure.ts";
import { runStep, warnOnFailure } from "../../../support/journal/step.ts";
import type { KubernetesApi } from "../../../clients/kubernetes/api.ts";
import { Nodes } from "../../../clients/kubernetes/model/core.ts";
import { objectPath } from "../../../clients/kubernetes/model/kind.ts";
import { isTerminating } from "../../../clients/kubernetes/model/meta.ts";
import { Pods } from "../../../clients/kubernetes/model/pod.ts";
import { get, list, readServerVersion } from "../../../clients/kubernetes/model/read.ts";
import { parseJson } from "../../../support/json.ts";
import { tryPoll } from "../../../support/poll.ts";
import { Secret } from "../../../support/secret.ts";
import { waitForMovers } from "../volumes/backup-lock.ts";
import { SCHEDULE_FILES, type ScheduleSettings, settingsShape } from "../../../formats/backup/schedule.ts";
import { SCHEDULED } from "./status.ts";
import { writeBackup } from "../volumes/write-backup.ts";
import type { CastleRun } from "../../infrastructure/castle-run.ts";
import { withApiRetry } from "../../infrastructure/cluster-access.ts";
import { NodeClients } from "../../infrastructure/node-clients.ts";
import { readEtcdFrom, SNAPSHOT_STEP } from "../take/read-etcd.ts";
import type { BackupStorage } from "../../../clients/storage/storage.ts";

interface ScheduledRun extends Pick<CastleRun, "report" | "now" | "signal"> {
  readonly api: KubernetesApi;
  /** Has the files of the CronJob's Secret. */
  readonly folder: string;
  /** The node that this pod runs on. */
  readonly node: string;
}

/** The wait for a backup that someone else is taking. */
const LOCK_WAIT = { interval: 15_000, maxInterval: 300_000, timeout: 3_600_000 };
/** A missed backup starts while the cluster is still booting. */
const BOOT_TIMEOUT_MS = 60_000;

export async function readSettings(folder: string): Promise<ScheduleSettings> {
  return settingsShape.parse(parseJson(await readFile(join(folder, SCHEDULE_FILES.settings), "utf8")));
}

/** Takes a backup from inside the cluster. @throws CastleError lifecycle/unfinished, talos/…, backup/… */
export async function takeScheduledBackup(run: ScheduledRun): Promise<WrittenBackup> {
  const { api, folder, node, report, signal } = run;
  const settings = await readSettings(folder);
  const { machineID } = await withApiRetry({ signal, timeout: BOOT_TIMEOUT_MS }, () =>
    readNodeInfo(run, node),
  );
  if (!settings.machineIds.includes(machineID)) {
    throw new CastleError("lifecycle/unfinished", {
      message: `${node} was wiped or added by a command that has not finished, so the cluster may lack data`,
      hint: "finish that command, or run castle up",
    });
  }
  await deleteLostPods(api, signal);
  await waitForMovers(api, settings.storageNodes, { signal, timeout: BOOT_TIMEOUT_MS });
  const attempt = () =>
    backUp(run, settings).catch((error: unknown) => {
      if (!isFailure(error) || error.code !== "backup/locked") throw error;
      report({ type: "warning", message: `${error.message}; waiting` });
      return undefined;
    });
  return (await tryPoll(attempt, { ...LOCK_WAIT, signal })) ?? backUp(run, settings);
}

async function readNodeInfo({ api, signal }: ScheduledRun, node: string) {
  return (await get(api, Nodes, { name: node, signal })).status.nodeInfo;
}

/** A pod on a dead node stays Terminating. Its Job would not finish, and no new one would start. */
async function deleteLostPods(api: KubernetesApi, signal: AbortSignal): Promise<void> {
  for (const { metadata } of (await list(api, Pods, { ...SCHEDULED, signal })).filter(isTerminating))
    await api.call({ method: "DELETE", path: `${objectPath(Pods, metadata)}?gracePeriodSeconds=0`, signal });
}

async function backUp(run: ScheduledRun, settings: ScheduleSettings): Promise<WrittenBackup> {
  const { api, folder, report, now, signal } = run;
  const { retention, recipient, hypervisor, volumesKey, storageNodes: nodes } = settings;
  const { node, snapshot, history } = await runStep(report, SNAPSHOT_STEP, () => readSnapshot(run, settings));
  // An upgrade that has stopped halfway has not updated the settings.
  const kubernetes = await readServerVersion(api, { signal });
  const [, talos = settings.manifest.talos] =
    /\((v.+)\)/.exec((await readNodeInfo(run, node.name)).osImage) ?? [];
  const storage = await openStorage(run, settings);
  const { castle, cluster } = settings.manifest;
  const given: Lineage = settings.lineage ?? { id: deriveLineage({ cluster, hypervisor }), hypervisor };
  const lineage = { ...((await readClusterLineage(api, signal)) ?? given), hypervisor };
  // `castle up` has chosen this location, so a backup that has gone to another one does not stop the schedule.
  if (lineage.last?.place === storage.description) await assertNotStale({ storage, castle }, lineage);
  const remember: StoreRun["remember"] = (last) =>
    warnOnFailure(report, writeClusterLineage(api, { ...lineage, counter: last.counter, last }, signal));
  const manifest = {
    format: 1,
    ...settings.manifest,
    taken: now().toISOString(),
    talos,
    kubernetes,
    etcd: { revision: String(history.revision), objects: history.objects },
  } as const;
  const openRepository = async () => {
    if (volumesKey !== undefined) return { storage, castle, key: new Secret(volumesKey) };
    throw new CastleError("backup/schedule", {
      message: "The schedule has no key for volume backups",
      hint: "castle up",
    });
  };
  return writeBackup(
    {
      storage,
      retention,
      recipient,
      lineage,
      remember,
      report,
      now,
      signal,
      cluster: { api, nodes, openRepository, selection: settings.selection, rereads: true },
    },
    { manifest, snapshot, configuration: await readFile(join(folder, SCHEDULE_FILES.configuration)) },
  );
}

async function readSnapshot({ folder, signal }: ScheduledRun, { controlPlanes, manifest }: ScheduleSettings) {
  const shape = z.object({ authority: z.string(), certificate: z.string(), key: z.string() });
  const credentials = shape.parse(parseJson(await readFile(join(folder, SCHEDULE_FILES.talos), "utf8")));
  const clients = new NodeClients(
    { infrastructure: { reach: (host, port) => Promise.resolve({ host, port }) } },
    { ...credentials, key: new Secret(credentials.key) },
  );
  try {
    const reading = await readEtcdFrom(manifest.castle, controlPlanes, clients, signal);
    return { ...reading, detail: `${reading.history.objects} objects from ${reading.node.name}` };
  } finally {
    clients.close();
  }
}

export async function openStorage(
  { folder, now, signal }: Pick<ScheduledRun, "folder" | "now" | "signal">,
  { place, s3, sftp }: Pick<ScheduleSettings, "place" | "s3" | "sftp">,
): Promise<BackupStorage> {
  if (sftp !== undefined) {
    // Pods in a lab reach the server at another address.
    const { host, port } = parseSftpAddress(sftp.endpoint);
    const login = async () => ({
      privateKey: new Secret(sftp.privateKey),
      hostKeys: Object.values(sftp.hostKeys),
    });
    return createSftpStorage({ address: { ...parseSftpAddress(place), host, port }, login, signal });
  }
  if (s3 === undefined) throw new Error("expected the key of an S3 or SFTP server");
  const { endpoint, region, accessKey, secretKey } = s3;
  const authority = join(folder, SCHEDULE_FILES.authority);
  return createS3Storage({
    ...parseS3Address(place),
    endpoint,
    credentials: { region, accessKey, secretKey: new Secret(secretKey), sessionToken: undefined },
    authorityFile: (await stat(authority)).size === 0 ? undefined : authority,
    now,
    signal,
  });
}
