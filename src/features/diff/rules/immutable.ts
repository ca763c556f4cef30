import { isDeepStrictEqual } from "node:util";
import { isTrue, selectMap, selectString, selectValues } from "../../../manifests/read/objects/fields.ts";
import type { Manifest } from "../../../manifests/read/objects/manifest.ts";
import { parseQuantity } from "../../../manifests/read/schema/formats.ts";
import type { ObjectPair } from "../owner.ts";
import { compareDefinitions } from "./definitions.ts";
import { compareField, listDifferences, qualifyKind, readEntries, readPath } from "./fields.ts";
import { hasFluxOption, isSkipped, readSyncOption } from "../data/policies.ts";

type Rule = (before: Manifest, after: Manifest) => readonly string[];

export const SIZE = "spec.resources.requests.storage";

/** In bytes; NaN if a size is unknown. */
export function measureGrowth(before: Manifest, after: Manifest, path = SIZE): number {
  return parseQuantity(readPath(after.body, path)) - parseQuantity(readPath(before.body, path));
}

function forbidShrinking(...paths: readonly string[]): Rule {
  return (before, after) => paths.filter((path) => measureGrowth(before, after, path) < 0);
}

function freeze(...paths: readonly string[]): Rule {
  return (before, after) => paths.filter((path) => compareField(before, after, path).length > 0);
}

/**
 * Like `freeze`, but allows adding a field that the cluster fills in, because the object probably has that value
 * already.
 */
function freezeOnceSet(...paths: readonly string[]): Rule {
  return (before, after) =>
    freeze(...paths.filter((path) => readPath(before.body, path) !== undefined))(before, after);
}

const compareClaims: Rule = (before, after) => {
  // The API server copies each of these fields to the other, so it restores one that is removed.
  const sources = ["spec.dataSourceRef", "spec.dataSource"];
  const source = sources.find((path) => readPath(after.body, path) !== undefined);
  const old = sources.flatMap((path) => selectValues(before.body, path))[0];
  return [
    ...(selectString(before.body, "spec.volumeName") ? freeze("spec.volumeName")(before, after) : []),
    ...(source && listDifferences(old, readPath(after.body, source), source).length > 0 ? [source] : []),
  ];
};

const MUTABLE_IN_VOLUME =
  /^spec\.(capacity|accessModes|claimRef|persistentVolumeReclaimPolicy|(storage|volumeAttributes)ClassName|mountOptions|nodeAffinity|csi\.controllerExpandSecretRef)\b/;

const compareVolumes: Rule = (before, after) =>
  compareField(before, after, "spec").filter((path) => !MUTABLE_IN_VOLUME.test(path));

const compareServices: Rule = (before, after) => {
  const read = (path: string) => [before, after].map(({ body }) => selectString(body, path));
  const types = read("spec.type");
  if (types.includes("ExternalName")) return [];
  // The API server keeps an allocated value that an update omits.
  const allocated = ["spec.clusterIP", "spec.clusterIPs"].filter((path) => {
    const [old, next] = read(path);
    if (old === undefined) return next === "None" && read("spec.clusterIP")[0] !== "None";
    if (old === "None" && /^(LoadBalancer|NodePort)$/.test(types[1] ?? "")) return true;
    return next !== undefined && listDifferences(old, next, path).length > 0;
  });
  if (!types.every((type) => type === "LoadBalancer")) return allocated;
  const ports = ["spec.healthCheckNodePort"].filter(
    (path) => readPath(before.body, path) && readPath(after.body, path),
  );
  return [...allocated, ...freeze("spec.loadBalancerClass", ...ports)(before, after)];
};

const MUTABLE_WHILE_SUSPENDED =
  /^spec\.template\.(metadata|spec\.(nodeSelector|tolerations|schedulingGates|affinity\.nodeAffinity|\w+ontainers\.resources))\b/;

const compareJobs: Rule = (before, after) => {
  const isChanged = compareField(before, after, "spec.template").some(
    (path) => !(isTrue(before.body, "spec.suspend") && MUTABLE_WHILE_SUSPENDED.test(path)),
  );
  const { completionMode, completions, parallelism } = selectMap(after.body, "spec");
  const isElastic = completionMode === "Indexed" && completions === parallelism;
  return [
    ...(isChanged ? ["spec.template"] : []),
    ...(isElastic ? [] : freeze("spec.completions")(before, after)),
  ];
};

const comparePods: Rule = (before, after) => {
  const path = "spec.tolerations";
  const keys = selectValues(after.body, `${path}.key`);
  const losesToleration = selectValues(before.body, `${path}.key`).some((key) => !keys.includes(key));
  return compareField(before, after, "spec").filter((field) =>
    field.startsWith(path)
      ? losesToleration
      : !/^spec\.(\w+ontainers\.image|activeDeadlineSeconds|schedulingGates)\b/.test(field),
  );
};

const compareEntries: Rule = (before, after) => {
  if (!isTrue(before.body, "immutable")) return [];
  const [old, next] = [readEntries(before), readEntries(after)];
  const isChanged =
    !isDeepStrictEqual(Object.keys(old).sort(), Object.keys(next).sort()) ||
    listDifferences(old, next, "data").length > 0;
  return [...(isChanged ? ["data"] : []), ...freeze("immutable")(before, after)];
};

const RULES = new Map<string, readonly Rule[]>(
  Object.entries({
    PersistentVolumeClaim: [
      freeze("spec.accessModes", "spec.volumeMode", "spec.selector", "spec.resources.limits"),
      freezeOnceSet("spec.storageClassName"),
      forbidShrinking(SIZE),
      compareClaims,
    ],
    PersistentVolume: [
      compareVolumes,
      freezeOnceSet("spec.nodeAffinity", "spec.csi.controllerExpandSecretRef"),
    ],
    Service: [compareServices],
    Pod: [comparePods],
    ConfigMap: [compareEntries],
    Secret: [freeze("type"), compareEntries],
    ResourceQuota: [freeze("spec.scopes")],
    "Deployment.apps": [freeze("spec.selector")],
    "DaemonSet.apps": [freeze("spec.selector")],
    "ReplicaSet.apps": [freeze("spec.selector")],
    "StatefulSet.apps": [
      freeze("spec.selector", "spec.serviceName", "spec.podManagementPolicy", "spec.volumeClaimTemplates"),
    ],
    "Job.batch": [
      compareJobs,
      freezeOnceSet("spec.selector"),
      freeze(
        "spec.completionMode",
        "spec.podFailurePolicy",
        "spec.successPolicy",
        "spec.backoffLimitPerIndex",
        "spec.managedBy",
      ),
    ],
    "RoleBinding.rbac.authorization.k8s.io": [freeze("roleRef")],
    "ClusterRoleBinding.rbac.authorization.k8s.io": [freeze("roleRef")],
    "StorageClass.storage.k8s.io": [
      freeze("provisioner", "parameters", "reclaimPolicy", "volumeBindingMode"),
    ],
    "CSIDriver.storage.k8s.io": [freeze("spec.attachRequired", "spec.volumeLifecycleModes")],
    "VolumeAttributesClass.storage.k8s.io": [freeze("driverName", "parameters")],
    "PriorityClass.scheduling.k8s.io": [freeze("value", "preemptionPolicy")],
    "RuntimeClass.node.k8s.io": [freeze("handler")],
    "IngressClass.networking.k8s.io": [freeze("spec.controller")],
    "EndpointSlice.discovery.k8s.io": [freeze("addressType")],
    "ResourceClaim.resource.k8s.io": [freeze("spec")],
    "ResourceClaimTemplate.resource.k8s.io": [freeze("spec")],
    "Cluster.postgresql.cnpg.io": [
      forbidShrinking(
        "spec.storage.size",
        "spec.walStorage.size",
        "spec.storage.pvcTemplate.resources.requests.storage",
      ),
    ],
    "MariaDB.k8s.mariadb.com": [forbidShrinking("spec.storage.size")],
    "CustomResourceDefinition.apiextensions.k8s.io": [compareDefinitions],
  }),
);

/** The paths of the fields for which the API server rejects the update as invalid. Claims are taken to be bound. */
export function findImmutableChanges(before: Manifest, after: Manifest): readonly string[] {
  const rules = RULES.get(qualifyKind(after));
  if (rules === undefined || isDeepStrictEqual(before.body, after.body)) return [];
  return rules.flatMap((rule) => rule(before, after));
}

/**
 * Whether the owner deletes the object and creates it again if its update is invalid. Helm never does: `upgrade.force`
 * sends a PUT instead of a patch, which the API server validates in the same way.
 */
export function isForced({ after, owner }: ObjectPair): boolean {
  const { kind, body } = owner.manifest;
  if (kind === "Kustomization")
    return (
      !isSkipped(after, owner) &&
      (isTrue(body, "spec.force") || hasFluxOption(after, owner, "force", "enabled"))
    );
  return (
    kind === "Application" &&
    ["Force", "Replace"].every((name) => readSyncOption(after, owner, name) === "true")
  );
}
