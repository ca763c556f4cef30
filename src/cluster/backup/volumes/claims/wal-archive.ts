import { z } from "zod";
import type { SavedClaim, WalArchive } from "../../../../formats/backup/contents.ts";
import { defineKind, type ObjectOf } from "../../../../clients/kubernetes/model/kind.ts";
import {
  conditions,
  count,
  findCondition,
  flag,
  formatId,
  listOf,
  optionalText,
  strings,
  text,
} from "../../../../clients/kubernetes/model/meta.ts";
import { type Api, find, listIfServed } from "../../../../clients/kubernetes/model/read.ts";
import type { Claim } from "../../../../manifests/platform/storage/layout.ts";
import { findDatabase } from "../selection.ts";
import { RESTORE_FROM_ANNOTATION } from "../../../../formats/kubernetes-keys.ts";
import { TIMELINE_STEP } from "./new-timeline.ts";

const storeShape = z.object({ destinationPath: text, serverName: text, endpointURL: text });
const pluginShape = z.object({
  name: text,
  enabled: z.boolean().default(true),
  isWALArchiver: flag,
  parameters: strings,
});
/** The operator has an archiver of its own, and takes one from a plugin. */
const archiverShape = z.object({ barmanObjectStore: storeShape.optional(), plugin: pluginShape.optional() });
const recoveryShape = z.object({
  source: text,
  recoveryTarget: z.looseObject({}).optional(),
  backup: z.unknown().optional(),
  volumeSnapshots: z.unknown().optional(),
});

const Clusters = defineKind("postgresql.cnpg.io/v1", "Cluster", {
  spec: z.object({
    instances: count,
    backup: archiverShape.prefault({}),
    plugins: listOf(pluginShape),
    bootstrap: z.object({ recovery: recoveryShape.optional() }).prefault({}),
    externalClusters: listOf(archiverShape.extend({ name: text })),
    replica: z.object({ enabled: flag }).prefault({}),
  }),
  status: z.object({ conditions, timelineID: count }).prefault({}),
});
const Backups = defineKind("postgresql.cnpg.io/v1", "Backup", {
  spec: z.object({ cluster: z.object({ name: text }), method: text }),
  status: z.object({ phase: text, beginWal: optionalText, serverName: optionalText }).prefault({}),
});
const ObjectStores = defineKind("barmancloud.cnpg.io/v1", "ObjectStore", {
  spec: z.object({ configuration: storeShape }),
});
type Cluster = ObjectOf<typeof Clusters>;
type Stores = readonly ObjectOf<typeof ObjectStores>[];

export const RECOVERY_GUIDE = '"Databases with a WAL archive" in docs/reference/volume-backups.md';
export const NO_RECOVERY = "its Cluster has no bootstrap.recovery";

/** Every CloudNativePG cluster by NAMESPACE/NAME, with its WAL archive if it has one. */
export async function readArchives(
  api: Api,
  signal: AbortSignal,
): Promise<ReadonlyMap<string, WalArchive | undefined>> {
  const clusters = (await listIfServed(api, Clusters, { signal })) ?? [];
  if (clusters.length === 0) return new Map();
  const stores = (await listIfServed(api, ObjectStores, { signal })) ?? [];
  const backups = (await listIfServed(api, Backups, { signal })) ?? [];
  const describe = (cluster: Cluster): WalArchive | undefined => {
    const { name, endpoint = "" } = findDestination(cluster, stores) ?? {};
    // A replica cluster follows its source, and writes no WAL of its own.
    if (name === undefined || cluster.spec.replica.enabled) return undefined;
    return {
      name,
      instances: cluster.spec.instances,
      defect: trustsArchive(cluster) ? undefined : findDefect(cluster, { name, endpoint }, backups),
      obstacle: findObstacle(cluster, name, stores),
      ...(cluster.metadata.annotations[RESTORE_FROM_ANNOTATION] === "backup" && { isBypassed: true }),
    };
  };
  return new Map(clusters.map((cluster) => [formatId(cluster), describe(cluster)]));
}

/** Gives the claims of each database its WAL archive. @param open the API, which is not needed without a database */
export async function addArchives(
  claims: readonly SavedClaim[],
  open: () => Api,
  signal: AbortSignal,
): Promise<readonly SavedClaim[]> {
  if (claims.every(({ claim }) => findDatabase(claim.metadata) === undefined)) return claims;
  const archives = await readArchives(open(), signal);
  return claims.map((saved) => {
    const walArchive = archives.get(findDatabase(saved.claim.metadata) ?? "");
    return walArchive === undefined ? saved : { ...saved, walArchive };
  });
}

export interface ArchiveRecovery {
  readonly defect: string | undefined;
  readonly obstacle: string | undefined;
}

/** What the Cluster would do now without its claims. Undefined: it does not exist. */
export async function readRecovery(
  api: Api,
  key: Claim,
  archive: WalArchive,
  signal: AbortSignal,
): Promise<ArchiveRecovery | undefined> {
  const cluster = await find(api, Clusters, { ...key, signal });
  if (cluster === undefined) return undefined;
  const stores = (await listIfServed(api, ObjectStores, { namespace: key.namespace, signal })) ?? [];
  return {
    defect: trustsArchive(cluster) ? undefined : archive.defect,
    obstacle: findObstacle(cluster, archive.name, stores),
  };
}

function trustsArchive({ metadata }: Cluster): boolean {
  return metadata.annotations[RESTORE_FROM_ANNOTATION] === "archive";
}

/** The last timeline that the operator has seen, or 0. */
export async function readTimeline(api: Api, key: Claim, signal: AbortSignal): Promise<number> {
  return (await find(api, Clusters, { ...key, signal }))?.status.timelineID ?? 0;
}

function findDestination(cluster: Cluster, stores: Stores) {
  // Barman's plugin also archives without isWALArchiver.
  const plugin = cluster.spec.plugins.find(
    (one) => one.enabled && (one.isWALArchiver || "barmanObjectName" in one.parameters),
  );
  return findArchive(cluster, { ...cluster.spec.backup, plugin, name: cluster.metadata.name }, stores);
}

/** Its name, such as s3://backups/postgres/pg, is the same whichever way a Cluster refers to it. */
function findArchive(
  { metadata }: Cluster,
  { barmanObjectStore, plugin, name }: z.infer<typeof archiverShape> & { readonly name: string },
  stores: Stores,
) {
  const { barmanObjectName = plugin?.name, serverName } = plugin?.parameters ?? {};
  const [store, server] =
    plugin === undefined
      ? [barmanObjectStore, barmanObjectStore?.serverName || name]
      : [
          stores.find((one) => formatId(one) === `${metadata.namespace}/${barmanObjectName}`)?.spec
            .configuration,
          serverName || metadata.name,
        ];
  const path = store?.destinationPath ?? barmanObjectName;
  return path === undefined
    ? undefined
    : { name: `${path.replace(/\/+$/, "")}/${server}`, endpoint: store?.endpointURL ?? "" };
}

/** The address of a Service, such as http://minio:9000 or https://garage.storage.svc.cluster.local. */
const SERVICE_URL = /^\w+:\/\/(?:[\w-]+|[\w.-]+\.svc(?:\.[\w.-]*)?)(?:[:/]|$)/;

/** Why the archive may not lead to the database's current data. */
function findDefect(
  cluster: Cluster,
  archive: { readonly name: string; readonly endpoint: string },
  backups: readonly ObjectOf<typeof Backups>[],
): string | undefined {
  const { namespace, name, annotations } = cluster.metadata;
  if (
    annotations["cnpg.io/skipWalArchiving"] === "enabled" ||
    findCondition(cluster, "ContinuousArchiving", "True") === undefined
  )
    return "its WAL archiving does not work";
  if (SERVICE_URL.test(archive.endpoint))
    return "its archive is on a server in this cluster, which may lose its volume too";
  // A base backup on timeline 1 does not lead to the timeline 100 that a restore by castle has begun.
  const isCurrent = (wal: string) =>
    Math.floor(Number.parseInt(wal.slice(0, 8), 16) / TIMELINE_STEP) >=
    Math.floor(cluster.status.timelineID / TIMELINE_STEP);
  const hasBase = backups.some(
    ({ metadata, spec, status: { phase, beginWal, serverName } }) =>
      metadata.namespace === namespace &&
      spec.cluster.name === name &&
      spec.method !== "volumeSnapshot" &&
      phase === "completed" &&
      (serverName === undefined || archive.name.endsWith(`/${serverName}`)) &&
      (beginWal === undefined || isCurrent(beginWal)),
  );
  return hasBase ? undefined : "no completed Backup of CloudNativePG has its current data";
}

/** Why the operator would not recover the newest data of the archive. */
function findObstacle(cluster: Cluster, archive: string, stores: Stores): string | undefined {
  const { recovery } = cluster.spec.bootstrap;
  if (recovery === undefined) return NO_RECOVERY;
  const external = cluster.spec.externalClusters.find(({ name }) => name === recovery.source);
  const source = external && findArchive(cluster, external, stores)?.name;
  if (source !== archive) return `its bootstrap.recovery reads ${source ?? "another source"}`;
  if (Object.keys(recovery.recoveryTarget ?? {}).length > 0)
    return "its bootstrap.recovery has a recoveryTarget";
  if ((recovery.backup ?? recovery.volumeSnapshots) !== undefined)
    return "its bootstrap.recovery starts from a Backup or a VolumeSnapshot, which may be gone";
  const isChecked = cluster.metadata.annotations["cnpg.io/skipEmptyWalArchiveCheck"] !== "enabled";
  return isChecked && findDestination(cluster, stores)?.name === archive
    ? "its Cluster needs a new serverName to archive to"
    : undefined;
}

/** The archive from which the operator is to recover a database that has lost its data. */
export function findOwnArchive(archive: WalArchive | undefined): WalArchive | undefined {
  return archive?.isBypassed === true ? undefined : archive;
}

/** What a plan says about a database with a WAL archive. */
export function describeArchive(
  database: string,
  { name, defect, obstacle }: WalArchive,
  { isRestored }: { readonly isRestored: boolean },
): string {
  if (isRestored)
    return `The database ${database} starts a new timeline, so its WAL archive ${name} keeps what it has. The archive covers the restored database only after the next Backup of CloudNativePG.`;
  const reason = defect ?? obstacle;
  return reason === undefined
    ? `Unless an instance of the database ${database} survives, CloudNativePG recovers it from its WAL archive ${name}; what has not been archived is lost. castle does not restore it.`
    : `Unless an instance of the database ${database} survives, it does not start until you choose between its WAL archive ${name} and castle's backup: ${reason}.`;
}
