import {
  isTrue,
  selectMap,
  selectString,
  selectStrings,
  selectValues,
} from "../../../manifests/read/objects/fields.ts";
import type { Manifest } from "../../../manifests/read/objects/manifest.ts";
import type { Fields } from "../../../manifests/read/repository/objects.ts";
import { type ClusterChange, formatObject, identify, type Owner, pairObjects } from "../owner.ts";
import {
  classifyStep,
  type EngineVersion,
  formatEngineVersion,
  readEngineVersion,
} from "../../../manifests/read/objects/database-engines.ts";
import { qualifyKind, readPath } from "./fields.ts";
import { type ImageUse, listInlineImages, pairUnrendered, readPodSpec } from "./images.ts";
import { isSkipped } from "../data/policies.ts";
import { asText } from "../../../spec/config-tree.ts";
import { splitReference } from "../../../clients/registry/image-name.ts";
import type { Problem } from "../documents.ts";

interface Database extends EngineVersion {
  readonly object: Manifest;
  /** Identify its data, which another object may take over. */
  readonly stores: readonly string[];
  /** An operator, or the pod itself, is set up to convert the files. */
  readonly isConverted: boolean;
}

/** The databases whose persistent files meet another major version. */
export function findDatabaseUpgrades(change: ClusterChange): readonly Problem[] {
  const unrendered = pairUnrendered(change);
  const skipped = new Set(
    pairObjects(change)
      .filter(({ after, owner }) => isSkipped(after, owner))
      .map(({ after }) => after),
  );
  const list = (side: "before" | "after") => [
    ...change[side]
      .flatMap(({ objects }) => objects)
      .flatMap((object) => [...readWorkload(object), ...readCustomResource(object)]),
    ...unrendered.flatMap((pair) => readValues(pair[side], pair.owner)),
  ];
  const [before, after] = [list("before"), list("after")];
  return after.flatMap((next) => {
    // Several databases can keep their folders on one volume.
    const candidates = before.filter((old) => sharesStore(old, next));
    const own = candidates.filter((old) => isSameServer(old, next));
    const earlier =
      own.length > 0 ? own : candidates.filter((old) => !after.some((one) => isSameServer(old, one)));
    const [old] = earlier;
    if (old === undefined || skipped.has(next.object) || !earlier.every((one) => classifyStep(one, next)))
      return [];
    return describeStep(old, next);
  });
}

function sharesStore(one: Database, other: Database): boolean {
  return one.stores.some((store) => other.stores.includes(store));
}

function isSameServer(one: Database, other: Database): boolean {
  return one.engine === other.engine && identify(one.object) === identify(other.object);
}

function describeStep(old: Database, next: Database): readonly Problem[] {
  const [from, to] = [formatEngineVersion(old), formatEngineVersion(next)];
  const report = (message: string, fix: string): Problem[] => [
    { rule: "database-major", object: formatObject(next.object), place: next.object.origin, message, fix },
  ];
  const move = `keep ${from}; add ${to} with a new volume, copy the data with a dump, and switch in a later commit`;
  const step = classifyStep(old, next);
  if (step !== "upgrade")
    return report(`${from} changes to ${to}, a ${step} that may be unable to read the existing files`, move);
  if (next.major === Infinity)
    return report(
      `${from} changes to a tag without a version, which can bring another major version to the existing files`,
      `use a tag of ${from}`,
    );
  if (next.engine.upgrade === "refuses" && !next.isConverted)
    return report(`${to} cannot use the files of ${from}`, move);
  if (next.isConverted && old.major === next.major && next.engine.upgrade === "refuses") return [];
  return report(
    `${from} changes to ${to}, a major upgrade of the existing files; once they are converted, a revert does not work`,
    `back up the database first, and check that ${to} supports a direct upgrade from ${from}`,
  );
}

const CLIENT =
  /\b(psql|pg_(dump\w*|restore|isready|basebackup|receivewal)|mysql|mariadb|mongosh|\w*dump|\w+-cli|sleep|tail|crond?|\w*backup\w*|\w*exporter)(?![\w/=-])/;
const SERVER =
  /entrypoint|\b(mysqld|mariadbd|mongod|influxd|pg_ctl|\w+-server)\b|^-|(^|exec |bin\/)postgres\b/;

function isClient(container: unknown): boolean {
  const command = [...selectStrings(container, "command"), ...selectStrings(container, "args")].join(" ");
  return CLIENT.test(command) && !SERVER.test(command);
}

function convertsFiles(settings: unknown): boolean {
  return /pg-?autoupgrade|pg_upgrade|postgres-upgrade|dumpless.upgrade|upgrade.db/i.test(
    JSON.stringify(settings),
  );
}

const NOT_DATA = /^\/(etc|dev|tmp|(var\/)?(run|log))(\/|$)|(backups?|dumps?|initdb\.d)\/?$/;

function identifyStore(object: Manifest, mount: unknown): string | undefined {
  if (isTrue(mount, "readOnly") || NOT_DATA.test(selectString(mount, "mountPath") ?? "")) return undefined;
  const name = selectString(mount, "name") ?? "";
  if (selectStrings(object.body, "spec.volumeClaimTemplates.metadata.name").includes(name))
    return `${object.namespace}/${name}-${object.name}-0`;
  const volume = selectValues(readPodSpec(object), "volumes").find(
    (one) => selectString(one, "name") === name,
  );
  const claim = selectString(volume, "persistentVolumeClaim.claimName");
  if (claim !== undefined) return `${object.namespace}/${claim}`;
  return ["hostPath.path", "nfs.path", "iscsi.iqn"].flatMap((path) => selectStrings(volume, path))[0];
}

function readWorkload(object: Manifest): readonly Database[] {
  if (object.kind.endsWith("Job")) return [];
  const pod = readPodSpec(object);
  const sidecars = selectValues(pod, "initContainers").filter(
    (one) => selectString(one, "restartPolicy") === "Always",
  );
  return [...selectValues(pod, "containers"), ...sidecars].flatMap((container) => {
    const version = readEngineVersion(selectString(container, "image") ?? "");
    if (version === undefined || isClient(container)) return [];
    const stores = selectValues(container, "volumeMounts").flatMap(
      (mount) => identifyStore(object, mount) ?? [],
    );
    return [{ ...version, object, stores, isConverted: convertsFiles(pod) }];
  });
}

/** The engine's usual image, and the fields of `spec` that may have a version or an image. */
const OPERATORS = new Map(
  Object.entries({
    "Cluster.postgresql.cnpg.io": ["postgres", "imageCatalogRef.major", "imageName"],
    "postgresql.acid.zalan.do": ["postgres", "postgresql.version"],
    "PostgresCluster.postgres-operator.crunchydata.com": ["postgres", "postgresVersion"],
    "PerconaPGCluster.pgv2.percona.com": ["postgres", "postgresVersion"],
    "SGCluster.stackgres.io": ["postgres", "postgres.version"],
    "Kubegres.kubegres.reactive-tech.io": ["postgres", "image"],
    "MariaDB.k8s.mariadb.com": ["mariadb", "image"],
    "InnoDBCluster.mysql.oracle.com": ["mysql", "version"],
    "PerconaXtraDBCluster.pxc.percona.com": ["mysql", "pxc.image"],
    "MongoDBCommunity.mongodbcommunity.mongodb.com": ["mongo", "version"],
    "PerconaServerMongoDB.psmdb.percona.com": ["mongo", "image"],
    "Elasticsearch.elasticsearch.k8s.elastic.co": ["elasticsearch", "version"],
    "OpenSearchCluster.opensearch.opster.io": ["opensearch", "general.version"],
    "OpenSearchCluster.opensearch.org": ["opensearch", "general.version"],
    "RabbitmqCluster.rabbitmq.com": ["rabbitmq", "image"],
  }),
);

/** The database's version or image, if the object is a database of a known operator. */
export function readOperatorVersion(object: Manifest): string | undefined {
  const [, ...paths] = OPERATORS.get(qualifyKind(object)) ?? [];
  return paths.map((path) => asText(readPath(object.body, `spec.${path}`))).find(Boolean);
}

function readCustomResource(object: Manifest): readonly Database[] {
  const stated = readOperatorVersion(object);
  if (stated === undefined || isTrue(object.body, "spec.storage.ephemeral")) return [];
  const [image] = OPERATORS.get(qualifyKind(object)) ?? [];
  const version = readEngineVersion(`${image}:${splitReference(stated).tag || stated}`);
  const isConverted = /cnpg|zalan/.test(object.apiVersion);
  return version === undefined ? [] : [{ ...version, object, stores: [identify(object)], isConverted }];
}

/** Charts of databases have a claim unless it is turned off. bjw-s's app-template has only those that its values list. */
function hasPersistence({ name, parents }: ImageUse): boolean {
  const [first, controller = ""] = name.split(".");
  if (first !== "controllers")
    return ["persistence.enabled", "primary.persistence.enabled"].every(
      (path) => readPath(parents[0], path) !== false,
    );
  const isMounted = (volume: unknown) => {
    const mounts = Object.keys(selectMap(volume, "advancedMounts"));
    return (
      mounts.length === 0 || mounts.includes(controller) || readPath(volume, "globalMounts") !== undefined
    );
  };
  return (
    selectValues(parents, "statefulset.volumeClaimTemplates").length > 0 ||
    Object.values(selectMap(parents.at(-1), "persistence")).some(
      (volume) =>
        readPath(volume, "enabled") !== false &&
        /^(persistentVolumeClaim|hostPath|nfs|)$/.test(selectString(volume, "type") ?? "") &&
        isMounted(volume),
    )
  );
}

const HELPER = /\binit|Init|job|Job|[bB]ackup|dump|wait|metrics|exporter|client|migrat|volumePermissions/;

function isJob({ type }: Fields): boolean {
  return type === "job" || type === "cronjob";
}

function readValues(object: Manifest, { release }: Owner): readonly Database[] {
  const [chart = object.name] = ["spec.chart.spec.chart", "spec.source.chart", "spec.sources.chart"].flatMap(
    (path) => selectStrings(object.body, path),
  );
  return listInlineImages(object).flatMap((use) => {
    const { name, image, parents } = use;
    // Without a repository, the chart or subchart names the database. Without a tag, the chart chooses the version.
    const { name: repository, tag = "" } = splitReference(image);
    const version = readEngineVersion(
      `${repository || (name.split(".").at(-2) ?? release?.chart ?? chart)}:${tag}`,
    );
    if (version === undefined || tag === "" || !hasPersistence(use)) return [];
    if (HELPER.test(name) || isClient(parents[0]) || parents.some(isJob)) return [];
    const isConverted = name.endsWith("imageName") || convertsFiles(parents.at(-1));
    return [{ ...version, object, stores: [`${identify(object)} ${name}`], isConverted }];
  });
}
