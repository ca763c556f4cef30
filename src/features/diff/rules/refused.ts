import { isDeepStrictEqual } from "node:util";
import {
  isTrue,
  selectMap,
  selectString,
  selectStrings,
  selectValues,
} from "../../../manifests/read/objects/fields.ts";
import type { Manifest } from "../../../manifests/read/objects/manifest.ts";
import {
  type ClusterChange,
  formatObject,
  identify,
  indexObjects,
  type ObjectPair,
  type Owner,
  pairObjects,
} from "../owner.ts";
import { findFrozenFields } from "./definitions.ts";
import { compareField, isUnknown, qualifyKind, readAnnotation, readPath } from "./fields.ts";
import { findImmutableChanges, isForced, measureGrowth, SIZE } from "./immutable.ts";
import { explainProtection, explainReinstall, isSkipped, readSyncOption } from "../data/policies.ts";
import { asText } from "../../../spec/config-tree.ts";
import type { Problem } from "../documents.ts";

const CLASS = "spec.storageClassName";
const STRATEGIES = new Map([
  ["Deployment.apps", "spec.strategy"],
  ["StatefulSet.apps", "spec.updateStrategy"],
]);
/** Flux and Argo CD create an expired Job again, so one with a longer lifetime nearly always exists. */
const SHORT_TTL_SECONDS = 3600;

/** The updates that a new cluster would accept, and a running one refuses. */
export function findRefusals(change: ClusterChange): readonly Problem[] {
  const old = indexObjects(change.before);
  return pairObjects(change).flatMap((pair): Problem[] => {
    const { before, after, owner } = pair;
    if (isDeepStrictEqual(before.body, after.body) || isSkipped(after, owner) || isTransient(pair)) return [];
    if (isReinstalled(before, old.get(identify(before))?.owner, change)) return [];
    const report = (cause: string, fix: string): Problem[] => [
      {
        rule: "refused",
        object: formatObject(after),
        place: after.origin,
        message: `${cause}. The API server refuses the update, so ${describeFailure(owner)}`,
        fix,
      },
    ];
    const fields = findRefusedFields(pair, change).filter((path) => !isIgnored(pair, path));
    if (fields.length > 0)
      return isForced(pair) ? [] : report(describeFields(after, fields), suggestFix(pair, fields));
    // This refusal is "forbidden" and not "invalid", so Flux does not force it.
    const reason = explainFixedSize(pair, change);
    return reason === undefined || isIgnored(pair, SIZE)
      ? []
      : report(
          `${SIZE} grows, but ${reason}`,
          "keep the old size; for more space, add a larger claim with another name and copy the data",
        );
  });
}

/** The fields for which the API server rejects an update as invalid. */
export function findRefusedFields(pair: ObjectPair, change: ClusterChange): readonly string[] {
  return [
    ...findImmutableChanges(pair.before, pair.after),
    ...findDefaultConflicts(pair, change),
    ...findFrozenFields(pair.before, pair.after, listKind(change.after, "CustomResourceDefinition")),
  ];
}

function listKind(owners: readonly Owner[], kind: string): readonly Manifest[] {
  return owners.flatMap(({ objects }) => objects.filter((object) => object.kind === kind));
}

/** Whether the old object is gone, or has another name, by the time that the new one is applied. */
function isTransient({ before, after, owner }: ObjectPair): boolean {
  const isHook = ["argocd.argoproj.io/hook", "helm.sh/hook"].some(
    (name) => readAnnotation(after, name) !== "",
  );
  if (isHook && owner.manifest.kind !== "Kustomization") return true;
  if (qualifyKind(after) !== "Job.batch") return false;
  const ttl = Number(readPath(before.body, "spec.ttlSecondsAfterFinished"));
  // Charts name Jobs after the release's revision, which is always 1 in `helm template`.
  return owner.manifest.kind === "HelmRelease"
    ? ttl >= 0 || /-(r|rev)?1$/.test(after.name)
    : ttl <= SHORT_TTL_SECONDS;
}

function isReinstalled(object: Manifest, owner: Owner | undefined, { after }: ClusterChange): boolean {
  if (owner?.manifest.kind !== "HelmRelease" || explainProtection(object, owner, "Delete") !== undefined)
    return false;
  const next = after.find(({ name }) => name === owner.name);
  return next === undefined || explainReinstall(owner, next) !== undefined;
}

/** Whether Argo CD keeps the cluster's value of the field. Flux's `ignore` takes effect only after its dry run. */
function isIgnored({ before, after, owner }: ObjectPair, path: string): boolean {
  if (readSyncOption(after, owner, "RespectIgnoreDifferences") !== "true") return false;
  const prefixes = selectValues(owner.manifest.body, "spec.ignoreDifferences")
    .filter((rule) =>
      (["kind", "namespace", "name"] as const).every((key) =>
        [undefined, "*", ".*", after[key]].includes(selectString(rule, key)),
      ),
    )
    .flatMap((rule) => ["jsonPointers", "jqPathExpressions"].flatMap((key) => selectStrings(rule, key)))
    .map((pointer) => `${pointer.replaceAll(/\[\d*\]|\?|\/\d+\b/g, "").replaceAll("/", ".")}.`);
  const fields = compareField(before, after, path);
  return (fields.length > 0 ? fields : [path]).every((field) =>
    prefixes.some((prefix) => `.${field}.`.startsWith(prefix)),
  );
}

function isDefaultClass(object: Manifest): boolean {
  return readAnnotation(object, "storageclass.kubernetes.io/is-default-class") === "true";
}

function findDefaultClass(owners: readonly Owner[]): string | undefined {
  const defaults = listKind(owners, "StorageClass").filter(isDefaultClass);
  return defaults.length === 1 ? defaults[0]?.name : undefined;
}

/** The fields that conflict with a default that the object got in the cluster. */
function findDefaultConflicts(pair: ObjectPair, change: ClusterChange): readonly string[] {
  const { before, after } = pair;
  const path = STRATEGIES.get(qualifyKind(after));
  if (path === undefined) return findClassChange(pair, change);
  const [old, next] = [selectMap(before.body, path), selectMap(after.body, path)];
  // Server-side apply removes rollingUpdate only if the base sets one of its fields.
  const hasDefaults =
    Object.keys(selectMap(old, "rollingUpdate")).length === 0 &&
    (after.kind === "Deployment" ? old["type"] !== "Recreate" : old["type"] === undefined);
  return hasDefaults && /^(?:Recreate|OnDelete)$/.test(asText(next["type"])) && isServerSide(pair)
    ? [`${path}.type`]
    : [];
}

function isServerSide({ after, owner }: ObjectPair): boolean {
  const { kind, body } = owner.manifest;
  if (kind === "Application")
    return (
      readSyncOption(after, owner, "ServerSideApply") === "true" &&
      readSyncOption(after, owner, "Replace") !== "true"
    );
  const mode = selectString(body, "spec.upgrade.serverSideApply") ?? "auto";
  return mode === "auto" ? readPath(body, "spec.install.serverSideApply") !== false : mode === "enabled";
}

/** A claim that got the default class now names one that is known to be another. */
function findClassChange({ before, after }: ObjectPair, change: ClusterChange): readonly string[] {
  if (after.kind !== "PersistentVolumeClaim" || readPath(before.body, CLASS) !== undefined) return [];
  const [old, next] = [findDefaultClass(change.before), readPath(after.body, CLASS)];
  if (next === undefined || next === old || isUnknown(next)) return [];
  const named = [change.before, change.after]
    .flatMap((owners) => listKind(owners, "StorageClass"))
    .find(({ name }) => name === next);
  return old !== undefined || (named !== undefined && !isDefaultClass(named)) ? [CLASS] : [];
}

function explainFixedSize({ before, after }: ObjectPair, change: ClusterChange): string | undefined {
  if (after.kind !== "PersistentVolumeClaim" || !(measureGrowth(before, after) > 0)) return undefined;
  const name = readPath(after.body, CLASS) ?? findDefaultClass(change.before);
  if (name === "") return "a claim without a storage class cannot be expanded";
  const found = listKind(change.after, "StorageClass").find((one) => one.name === name);
  return found === undefined || readPath(found.body, "allowVolumeExpansion")
    ? undefined
    : `${formatObject(found)} does not set allowVolumeExpansion`;
}

function describeFields({ kind }: Manifest, fields: readonly string[]): string {
  if (fields.every((path) => /\.(?:size|requests\.storage)$/.test(path)))
    return `${fields.join(", ")} cannot shrink`;
  if (fields.every(isStrategy))
    return `${fields.join()} conflicts with the default of rollingUpdate, which server-side apply does not remove`;
  if (kind === "CustomResourceDefinition" && fields.join() === "spec.versions")
    return "spec.versions no longer has the version in which the objects are stored";
  return `${fields.join(", ")} cannot change after creation`;
}

function describeFailure({ name, manifest: { kind, body } }: Owner): string {
  if (kind === "Kustomization") return `${name} stops applying`;
  if (kind !== "HelmRelease") return `${name} fails to sync`;
  return `${name} fails to upgrade${isTrue(body, "spec.upgrade.force") ? ", even with upgrade.force" : ""}`;
}

function isStrategy(path: string): boolean {
  return path.endsWith("trategy.type");
}

/** No step deletes data. */
function suggestFix({ after: { kind }, owner }: ObjectPair, fields: readonly string[]): string {
  if (fields.every(isStrategy))
    return `first set rollingUpdate: { ${kind === "Deployment" ? "maxSurge: 0, maxUnavailable: 1" : "partition: 1"} }; once that is applied, replace it with the new type in a second commit`;
  switch (kind) {
    case "PersistentVolumeClaim":
    case "PersistentVolume":
      return `keep the old value; add a ${kind} with another name, copy the data, and switch the application in a later commit`;
    case "StatefulSet":
      return fields.includes("spec.volumeClaimTemplates")
        ? "keep the old volumeClaimTemplates; to get more space, increase the size of the existing claims with kubectl edit pvc"
        : "keep the old value, or merge and then delete only the StatefulSet with kubectl delete --cascade=orphan, which keeps its pods and claims";
    case "CustomResourceDefinition":
      return fields.includes("spec.versions")
        ? "keep both versions until the objects are migrated and status.storedVersions lists only the new one"
        : "keep the old value, because deleting a CustomResourceDefinition deletes all its objects";
    case "Job":
    case "Deployment":
    case "DaemonSet":
    case "StorageClass":
    case "RoleBinding":
    case "ClusterRoleBinding":
      return owner.manifest.kind === "Kustomization"
        ? `keep the old value, or annotate only this ${kind} with kustomize.toolkit.fluxcd.io/force: enabled, so that Flux recreates it`
        : `keep the old value, or delete only this ${kind} when you merge, so that it is created again; no claim is deleted with it`;
    default:
      return `keep the old value, or add the new ${kind} under another name and switch to it`;
  }
}
