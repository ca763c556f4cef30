import {
  isTrue,
  listStrings,
  selectMap,
  selectString,
  selectValues,
} from "../../../manifests/read/objects/fields.ts";
import type { Manifest } from "../../../manifests/read/objects/manifest.ts";

/** What an operator does with the data when its object is deleted. */
type Disposal = "deletes" | "retains" | "unknown";
type Rule = (spec: unknown) => Disposal | undefined;

const deletes: Rule = () => "deletes";
const unknown: Rule = () => "unknown";

function deleteIf(path: string, value: unknown): Rule {
  return (spec) => (selectValues(spec, path).includes(value) ? "deletes" : "retains");
}

function retainIf(path: string, value: unknown): Rule {
  return (spec) => (selectValues(spec, path).includes(value) ? "retains" : "deletes");
}

/** For an operator that leaves the claims to a StatefulSet. */
const followRetention: Rule = (spec) =>
  requestsStorage(spec)
    ? deleteIf("persistentVolumeClaimRetentionPolicy.whenDeleted", "Delete")(spec)
    : undefined;

/** By GROUP/KIND. */
const RULES: ReadonlyMap<string, Rule> = new Map(
  Object.entries<Rule>({
    "postgresql.cnpg.io/Cluster": deletes,
    "postgresql.cnpg.io/Database": deleteIf("databaseReclaimPolicy", "delete"),
    "postgres-operator.crunchydata.com/PostgresCluster": deletes,
    "acid.zalan.do/postgresql": deletes,
    "k8s.mariadb.com/MariaDB": (spec) =>
      isTrue(spec, "storage.ephemeral")
        ? undefined
        : deleteIf("storage.pvcRetentionPolicy.whenDeleted", "Delete")(spec),
    "k8s.mariadb.com/Database": retainIf("cleanupPolicy", "Skip"),
    "mongodbcommunity.mongodb.com/MongoDBCommunity": unknown,
    "mysql.oracle.com/InnoDBCluster": unknown,
    "elasticsearch.k8s.elastic.co/Elasticsearch": retainIf(
      "volumeClaimDeletePolicy",
      "DeleteOnScaledownOnly",
    ),
    "rabbitmq.com/RabbitmqCluster": deletes,
    "kafka.strimzi.io/KafkaTopic": deletes,
    "monitoring.coreos.com/Prometheus": followRetention,
    "monitoring.coreos.com/Alertmanager": followRetention,
    "ceph.rook.io/CephCluster": unknown,
    "ceph.rook.io/CephBlockPool": deletes,
    "ceph.rook.io/CephFilesystem": retainIf("preserveFilesystemOnDelete", true),
    "ceph.rook.io/CephObjectStore": retainIf("preservePoolsOnDelete", true),
    "longhorn.io/Volume": deletes,
    "openebs.io/DiskPool": unknown,
    "piraeus.io/LinstorCluster": unknown,
    "objectbucket.io/ObjectBucketClaim": deletes,
    "objectstorage.k8s.io/BucketClaim": unknown,
    "objectstorage.k8s.io/Bucket": deleteIf("deletionPolicy", "Delete"),
    "snapshot.storage.k8s.io/VolumeSnapshot": unknown,
    "cdi.kubevirt.io/DataVolume": deletes,
  }),
);

/** Built-in groups, and those whose objects only pass values on or need scratch space. */
const WITHOUT_DATA =
  /^[^.]*$|\.k8s\.io$|fluxcd|argoproj|volsync|k8up|kopiur|velero|kyverno|tekton|^actions\./;

function requestsStorage(spec: unknown): boolean {
  return listStrings(spec).some(
    ({ path, text }) =>
      /^[\d.]+[MGT]i?$/.test(text) &&
      /^size$|storage|persisten|volume|pvc/i.test(path) &&
      !/ephemeral|emptyDir|cache|memory/i.test(path),
  );
}

/** Undefined if the object is not one for which an operator stores data. */
export function findDisposal({ apiVersion, kind, body }: Manifest): Disposal | undefined {
  const [group = ""] = apiVersion.split("/");
  const spec = selectMap(body, "spec");
  const rule = RULES.get(`${group}/${kind}`);
  if (rule) return rule(spec);
  if (WITHOUT_DATA.test(group) || !(/(Database|Bucket)$/.test(kind) || requestsStorage(spec)))
    return undefined;
  return /^(orphan|retain)$/i.test(selectString(spec, "deletionPolicy") ?? "") ? "retains" : "unknown";
}

/** Whether a storage driver records its volumes in objects of this definition, which no repository lists. */
export function definesVolumes({ kind, name }: Manifest): boolean {
  return (
    kind === "CustomResourceDefinition" &&
    /^\w*volumes\.(longhorn\.io|\w+\.openebs\.io|topolvm\.io)$/.test(name)
  );
}
