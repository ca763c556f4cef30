import { isFormerValue } from "../../../formats/secrets/former-value.ts";
import { sealConfiguration } from "../files/archive.ts";
import { resolveRetention } from "../files/retention.ts";
import { readLineage } from "../lineage/lineage.ts";
import { nameHypervisor } from "../../../formats/backup/origin.ts";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { warnOnFailure } from "../../../support/journal/step.ts";
import type { KubernetesApi } from "../../../clients/kubernetes/api.ts";
import { applyObjects } from "../../../clients/kubernetes/apply.ts";
import { OWN_LABELS } from "../../../clients/kubernetes/castle-secrets.ts";
import { Nodes, Secrets } from "../../../clients/kubernetes/model/core.ts";
import { find, list } from "../../../clients/kubernetes/model/read.ts";
import { CronJobs } from "../../../clients/kubernetes/model/workload.ts";
import type { KubernetesObject } from "../../../clients/kubernetes/object.ts";
import { changeIfExists } from "../../../clients/kubernetes/read-resource.ts";
import { Resources } from "../../../clients/kubernetes/resources.ts";
import { listJobReceivers, listReceiverNames } from "../../../spec/alerts.ts";
import type { Castle } from "../../../spec/castle.ts";
import { controlPlanes } from "../../../spec/control-planes.ts";
import { expandValues } from "../../../spec/locked-files.ts";
import { isMonitored } from "../../../spec/monitoring.ts";
import { listFileBytes } from "../../../spec/values.ts";
import { listStorageNodes } from "../../../spec/workload-nodes.ts";
import { formatBytes } from "../../../support/format.ts";
import type { Secret } from "../../../support/secret.ts";
import { sha256 } from "../../../support/sha256.ts";
import { clusterIdentity } from "../../../clients/talos/cluster-identity.ts";
import { createSnapshotCredentials } from "../../../clients/talos/etcd-credentials.ts";
import { loadAgent } from "../../volumes/agent-bundle.ts";
import { isPaused } from "../volumes/paused-workloads.ts";
import { buildMetrics, buildSchedule } from "./manifests.ts";
import {
  SCHEDULE_FILES,
  type ScheduleSettings,
  settingsShape,
  type Protection,
  SCHEDULE_FORMAT,
} from "../../../formats/backup/schedule.ts";
import type { ScheduleAccess } from "../../../formats/secrets/backup-access.ts";
import { CRON_JOB_PATH, SCHEDULE_NAME } from "./status.ts";
import { NAMESPACE_OBJECT } from "../../volumes/storage-class.ts";
import type { CastleRun } from "../../infrastructure/castle-run.ts";
import { reachFromPods } from "../../infrastructure/infrastructure.ts";
import { readSecrets } from "../take/create-backup.ts";
import { installMonitors, removeMonitors } from "./own-prometheus.ts";
import {
  listFormerRecipients,
  readOutdatedProtection,
  SCHEDULE_SECRET,
  saveProtection,
} from "../take/protection.ts";
import { INPUTS_ANNOTATION, MACHINE_IDS_ANNOTATION } from "../../../formats/kubernetes-keys.ts";
import { planMemoryRequest } from "./schedule-memory.ts";

interface ScheduleInputs {
  /** The text of castle.yaml. */
  readonly spec: string;
  readonly recipient: string;
  readonly access: ScheduleAccess;
  readonly volumesKey: Secret | undefined;
}

const SECRET = { apiVersion: "v1", kind: "Secret", metadata: SCHEDULE_SECRET };
const MAX_SECRET_BYTES = 1024 ** 2;

/** Installs or updates the CronJob, and allows it to run on the cluster's current nodes. */
export async function installSchedule(
  run: CastleRun,
  api: KubernetesApi,
  inputs: ScheduleInputs,
): Promise<void> {
  const { castle, store, signal } = run;
  const options = { force: true, signal };
  const bundle = await store.get("talos-secrets");
  if (bundle === undefined) throw new Error("expected Talos secrets for an existing cluster");
  const settings = await buildSettings(run, api, inputs, bundle);
  const save = (format: number | undefined) => saveProtection(store, { ...settings, format }, inputs.access);
  // An outdated CronJob counts as such until it is replaced, also if this run is interrupted.
  const outdated = await readOutdatedProtection(store);
  await save(outdated === undefined ? SCHEDULE_FORMAT : outdated.format);
  const installed = await readAnnotations(api, signal);
  const memoryMib = await planMemoryRequest(run, api);
  // A restored etcd contains old Jobs, including the unfinished one that took the backup.
  const hasNewNodes =
    installed !== undefined &&
    !settings.machineIds.some((id) => installed[MACHINE_IDS_ANNOTATION]?.includes(id));
  if (hasNewNodes || (await isPaused(api, CronJobs, SCHEDULE_NAME, signal))) {
    await changeIfExists(api, { method: "DELETE", path: CRON_JOB_PATH, signal });
  }
  const secret = await buildSecret(run, { ...inputs, settings, bundle }, installed?.[INPUTS_ANNOTATION]);
  const schedule = buildSchedule(castle, await loadAgent("backup"), memoryMib);
  await applyObjects(api, [NAMESPACE_OBJECT, ...secret, ...schedule], options);
  if (outdated !== undefined) await save(SCHEDULE_FORMAT);
  await updateMetrics(run, api);
}

async function updateMetrics(run: CastleRun, api: KubernetesApi): Promise<void> {
  const { castle, report, signal } = run;
  const metrics = buildMetrics(await loadAgent("backup-metrics"));
  const hasOwn = castle.backup.metrics === true;
  await (hasOwn || isMonitored(castle)
    ? applyObjects(api, metrics, { force: true, signal })
    : deleteObjects(api, metrics, signal));
  // The operator's webhook may be down, which must not stop a change to the cluster.
  await warnOnFailure(report, hasOwn ? installMonitors(run, api) : removeMonitors(api, signal));
}

/** @returns whether there was one */
export async function removeSchedule(
  { castle, store, signal }: CastleRun,
  api: KubernetesApi,
): Promise<boolean> {
  await saveProtection(store);
  await changeIfExists(api, { method: "DELETE", path: CRON_JOB_PATH, signal });
  if ((await readAnnotations(api, signal)) === undefined) return false;
  const schedule = buildSchedule(castle, await loadAgent("backup"));
  await removeMonitors(api, signal);
  // The Secret goes last, so that the next run finishes an interrupted removal.
  await deleteObjects(api, [...schedule, ...buildMetrics(await loadAgent("backup-metrics")), SECRET], signal);
  return true;
}

async function readAnnotations(api: KubernetesApi, signal: AbortSignal) {
  return (await find(api, Secrets, { ...SCHEDULE_SECRET, signal }))?.metadata.annotations;
}

/** The settings that the schedule would get from castle.yaml and this key. */
export async function planProtection(
  { castle, infrastructure }: Pick<CastleRun, "castle" | "infrastructure">,
  access: ScheduleAccess,
): Promise<Omit<Protection, "recipient">> {
  const { to: place = "" } = castle.backup;
  const alerts = [
    ...(["ping", "metrics"] as const).flatMap((key) => (castle.backup[key] ? `backup.${key}` : [])),
    ...listJobReceivers(castle).map(({ name }) => toReceiverKey(name)),
  ];
  const reached = { ...access, endpoint: await reachFromPods(infrastructure, access.endpoint) };
  return {
    place,
    selection: castle.backup.volumes,
    ...(alerts.length > 0 && { alerts }),
    ...(isMonitored(castle) && { alertmanagerKeys: listReceiverNames(castle).map(toReceiverKey) }),
    ...("privateKey" in reached ? { sftp: reached } : { s3: settingsShape.shape.s3.parse(reached) }),
    retention: resolveRetention(castle.backup),
  };
}

function toReceiverKey(name: string): string {
  return `monitoring.receivers.${name}`;
}

/** The receivers that the Job notifies, with their values. @throws CastleError secrets/no-value, secrets/unreadable */
export function planReceivers(castle: Castle): ScheduleSettings["receivers"] {
  const receivers = listJobReceivers(castle).map(({ name, url, token }) => ({
    name,
    url: expandValues(castle, url).reveal(),
    token: token && expandValues(castle, token).reveal(),
  }));
  return receivers.length > 0 ? receivers : undefined;
}

async function buildSettings(
  run: CastleRun,
  api: KubernetesApi,
  { recipient, volumesKey, access }: ScheduleInputs,
  bundle: Secret,
): Promise<ScheduleSettings> {
  const { castle, signal } = run;
  const { id: cluster, authority } = clusterIdentity(bundle);
  const storageNodes = listStorageNodes(castle).map(({ name }) => name);
  const nodes = await list(api, Nodes, { signal });
  return {
    manifest: { castle: castle.name, cluster, authority, talos: castle.talos.version },
    ...(await planProtection(run, access)),
    hypervisor: nameHypervisor(castle),
    lineage: await readLineage(run),
    recipient,
    formerRecipients: await listFormerRecipients(run.store),
    volumesKey: volumesKey?.reveal(),
    ping: castle.backup.ping && expandValues(castle, castle.backup.ping).reveal(),
    pingToken: castle.backup.pingToken && expandValues(castle, castle.backup.pingToken).reveal(),
    receivers: planReceivers(castle),
    controlPlanes: controlPlanes(castle).map(({ name, address }) => ({ name, address })),
    storageNodes,
    machineIds: nodes.map(({ status }) => status.nodeInfo.machineID),
  };
}

/** @returns nothing if the installed Secret was made from the same inputs */
async function buildSecret(
  { castle, store, now }: CastleRun,
  {
    spec,
    recipient,
    access,
    settings,
    bundle,
  }: ScheduleInputs & { readonly settings: ScheduleSettings; readonly bundle: Secret },
  installed: string | undefined,
): Promise<readonly KubernetesObject[]> {
  const secrets = [...(await readSecrets(store))];
  const files = [...listFileBytes(castle)];
  const digest = sha256(
    JSON.stringify([
      settings,
      spec,
      secrets.map(([, value]) => value.reveal()),
      files.map(([, bytes]) => sha256(bytes)).toSorted(),
    ]),
  );
  if (digest === installed) return [];
  const talos = await createSnapshotCredentials(bundle, now());
  const contents = Object.entries({
    [SCHEDULE_FILES.settings]: JSON.stringify(settings),
    [SCHEDULE_FILES.talos]: JSON.stringify({ ...talos, key: talos.key.reveal() }),
    [SCHEDULE_FILES.authority]: ("authority" in access && access.authority) || "",
    [SCHEDULE_FILES.configuration]: await sealForSchedule(
      { spec, files: new Map(files), secrets: new Map(secrets) },
      recipient,
    ),
  }).map(([name, content]) => [name, Buffer.from(content)] as const);
  const bytes = contents.reduce((sum, [, content]) => sum + content.length, 0);
  if (bytes > MAX_SECRET_BYTES) {
    throw new CastleError("backup/schedule", {
      message: `castle.yaml, its files and the secrets take ${formatBytes(bytes)} compressed, but the Secret for scheduled backups holds only 1 MiB`,
      hint: "move large manifests from castle.yaml to the GitOps repository, then run castle up",
    });
  }
  const annotations = {
    [INPUTS_ANNOTATION]: digest,
    [MACHINE_IDS_ANNOTATION]: settings.machineIds.join(","),
  };
  const data = Object.fromEntries(contents.map(([name, content]) => [name, content.toString("base64")]));
  const secret = { ...SECRET, metadata: { ...SECRET.metadata, labels: OWN_LABELS, annotations }, data };
  return [secret];
}

/** The copies of replaced values that 0.5.0 stored are left out if they fill the Secret. The history has them too. */
export async function sealForSchedule(
  configuration: Parameters<typeof sealConfiguration>[0],
  recipient: string,
): Promise<Uint8Array> {
  const whole = await sealConfiguration(configuration, recipient);
  // A tenth remains for the Secret's other files.
  if (whole.length <= 0.9 * MAX_SECRET_BYTES) return whole;
  const secrets = new Map([...configuration.secrets].filter(([name]) => !isFormerValue(name)));
  return sealConfiguration({ ...configuration, secrets }, recipient);
}

async function deleteObjects(
  api: KubernetesApi,
  objects: readonly KubernetesObject[],
  signal: AbortSignal,
): Promise<void> {
  const resources = new Resources(api);
  for (const object of objects)
    await changeIfExists(api, { method: "DELETE", path: await resources.path(object, signal), signal });
}
