import {
  isTrue,
  selectMap,
  selectString,
  selectStrings,
  selectValues,
} from "../../../manifests/read/objects/fields.ts";
import type { Manifest } from "../../../manifests/read/objects/manifest.ts";
import { identify, type Owner } from "../owner.ts";
import { asText } from "../../../spec/config-tree.ts";

const FLUX = "kustomize.toolkit.fluxcd.io";
const HELM_POLICY = "helm.sh/resource-policy";
const ARGO_OPTIONS = "argocd.argoproj.io/sync-options";
const ARGO_FINALIZER = "resources-finalizer.argocd.argoproj.io";

export function readSpec({ manifest }: Owner, path: string): string | undefined {
  return selectString(manifest.body, `spec.${path}`);
}

export function isSuspended({ body }: Manifest): boolean {
  return isTrue(body, "spec.suspend");
}

function readMetadata(object: Manifest, owner: Owner, key: string, field = "annotations"): string {
  const common = selectMap(owner.manifest.body, `spec.commonMetadata.${field}`);
  return asText(common[key] ?? selectMap(object.body, `metadata.${field}`)[key]);
}

/** Flux accepts a label or an annotation, in any case. */
export function hasFluxOption(object: Manifest, owner: Owner, key: string, value: string): boolean {
  return ["annotations", "labels"].some(
    (field) => readMetadata(object, owner, `${FLUX}/${key}`, field).toLowerCase() === value,
  );
}

/**
 * Flux does not update the object. That is no protection: pruning reads the object in the cluster, which never
 * receives `reconcile: disabled` or `ssa: Ignore` from Git.
 */
export function isSkipped(object: Manifest, owner: Owner): boolean {
  return (
    owner.manifest.kind === "Kustomization" &&
    (hasFluxOption(object, owner, "reconcile", "disabled") ||
      ["ignore", "ifnotpresent"].some((value) => hasFluxOption(object, owner, "ssa", value)))
  );
}

/** The object's option overrides the Application's. */
export function readSyncOption(object: Manifest, owner: Owner, name: string): string | undefined {
  return [
    ...readMetadata(object, owner, ARGO_OPTIONS).split(","),
    ...selectStrings(owner.manifest.body, "spec.syncPolicy.syncOptions"),
  ]
    .map((option) => option.trim().split("="))
    .find(([key]) => key === name)?.[1];
}

/** The annotation that stops this owner from deleting an object. */
export function getProtection({ manifest: { kind } }: Owner): readonly [key: string, value: string] {
  if (kind === "Kustomization") return [`${FLUX}/prune`, "disabled"];
  return kind === "HelmRelease" ? [HELM_POLICY, "keep"] : [ARGO_OPTIONS, "Prune=false,Delete=false"];
}

/** Why the owner spares this object when it prunes, or when it is deleted itself. */
export function explainProtection(
  object: Manifest,
  owner: Owner,
  action: "Prune" | "Delete",
): string | undefined {
  const explain = (isSet: boolean, setting: string) =>
    isSet ? `${object.kind} ${object.name} has \`${setting}\`` : undefined;
  if (owner.manifest.kind === "Kustomization")
    return explain(hasFluxOption(object, owner, "prune", "disabled"), `${FLUX}/prune: disabled`);
  const policy = explain(readMetadata(object, owner, HELM_POLICY) === "keep", `${HELM_POLICY}: keep`);
  if (owner.manifest.kind === "HelmRelease") return policy;
  const option = readSyncOption(object, owner, action);
  if (option === "false") return explain(true, `${action}=false`);
  if (option === "confirm") return "Argo CD deletes it only after a confirmation";
  if (action === "Prune") return undefined;
  return object.kind === "CustomResourceDefinition" ? "Argo CD leaves definitions in place" : policy;
}

export function hasPruning({ manifest: { kind, body }, generator }: Owner): boolean {
  // castle does not evaluate the patch, so it assumes the worse value.
  if (selectString(generator?.body, "spec.templatePatch")?.includes("prune")) return true;
  if (kind === "Kustomization") return isTrue(body, "spec.prune");
  const automated = selectMap(body, "spec.syncPolicy.automated");
  return kind === "HelmRelease" || (automated["prune"] === true && automated["enabled"] !== false);
}

/**
 * Why an owner leaves the objects that it no longer applies. It can see the commit before or after its parent updates
 * it, so both versions of its settings count.
 */
export function explainNoPruning(before: Owner, after: Owner): string | undefined {
  const { kind } = before.manifest;
  const updatesItself = before.objects.some((object) => identify(object) === identify(before.manifest));
  const versions = (kind === "Kustomization" && updatesItself ? [before] : [before, after]).filter(
    hasPruning,
  );
  if (kind !== "Application") return versions.length > 0 ? undefined : `${before.name} does not prune`;
  const manual = "a manual sync with pruning deletes it";
  if (versions.length === 0) return `${before.name} does not prune automatically; ${manual}`;
  const allowsEmpty = versions.some(({ manifest }) =>
    isTrue(manifest.body, "spec.syncPolicy.automated.allowEmpty"),
  );
  return after.objects.length > 0 || allowsEmpty
    ? undefined
    : `${before.name} would be empty, and lacks \`allowEmpty\`; ${manual}`;
}

/** Why an owner leaves its objects when it is deleted. */
export function explainOrphaning(owner: Owner): string | undefined {
  const { name, manifest, generator } = owner;
  if (manifest.kind === "Application") {
    const finalizers = selectStrings(manifest.body, "metadata.finalizers");
    const hasFinalizer =
      generator?.kind === "ApplicationSet" && finalizers.length === 0
        ? !isTrue(generator.body, "spec.syncPolicy.preserveResourcesOnDeletion")
        : finalizers.some((finalizer) => finalizer.startsWith(ARGO_FINALIZER));
    return hasFinalizer ? undefined : `${name} has no finalizer that deletes its objects`;
  }
  if (isSuspended(manifest)) return `${name} is suspended`;
  const policy = readSpec(owner, "deletionPolicy") ?? "MirrorPrune";
  if (policy === "Orphan") return `${name} has \`deletionPolicy: Orphan\``;
  return policy === "MirrorPrune" && !hasPruning(owner) ? `${name} does not prune` : undefined;
}

/** Whether a generator deletes the owners that it no longer lists. */
export function deletesGenerated({ kind, body }: Manifest): boolean {
  const policy = selectString(body, "spec.syncPolicy.applicationsSync");
  return kind !== "FluxInstance" && policy !== "create-only" && policy !== "create-update";
}

/** The change for which helm-controller uninstalls a release and installs it again. */
export function explainReinstall(before: Owner, after: Owner): string | undefined {
  const [old, next] = [before.release, after.release];
  if (before.manifest.kind !== "HelmRelease" || old === undefined || next === undefined) return undefined;
  const isInPlace = readSpec(after, "upgrade.chartNameChangeStrategy") === "InPlaceUpdate";
  const found = [
    ["release name", old.name, next.name],
    ["target namespace", old.namespace, next.namespace],
    ["storage namespace", old.storageNamespace, next.storageNamespace],
    isInPlace ? [] : ["chart name", readChartName(before), readChartName(after)],
  ].find(([, from, to]) => from !== undefined && to !== undefined && from !== to);
  return found && `The ${found[0]} of ${before.name} changes from ${found[1]} to ${found[2]}`;
}

export function uninstallsOnFailure({ manifest }: Owner): boolean {
  const {
    strategy,
    retries = 0,
    remediateLastFailure,
  } = selectMap(manifest.body, "spec.upgrade.remediation");
  const onlyRetries = selectString(manifest.body, "spec.upgrade.strategy.name") === "RetryOnFailure";
  return strategy === "uninstall" && !onlyRetries && (retries !== 0 || remediateLastFailure === true);
}

function readChartName(owner: Owner): string | undefined {
  const isListed = readSpec(owner, "chart.spec.sourceRef.kind") === "HelmRepository";
  return (
    owner.release?.chartName ??
    (isListed ? readSpec(owner, "chart.spec.chart")?.split("/").at(-1) : undefined)
  );
}

function identifySource(owner: Owner): string {
  const namespace = readSpec(owner, "sourceRef.namespace") ?? owner.manifest.namespace;
  return `${readSpec(owner, "sourceRef.kind")} ${namespace}/${readSpec(owner, "sourceRef.name")}`;
}

/** Equal for owners of different names that manage one Helm release, or build one folder in the same way. */
export function identifyTarget(owner: Owner): string {
  const { manifest, release } = owner;
  if (manifest.kind === "HelmRelease")
    return release ? `${release.storageNamespace}/${release.name}` : owner.name;
  const fields = [
    "path",
    "targetNamespace",
    "postBuild",
    "patches",
    "components",
    "namePrefix",
    "nameSuffix",
  ];
  const inputs = manifest.kind === "Application" ? ["source", "sources", "destination"] : fields;
  return JSON.stringify(inputs.map((field) => selectValues(manifest.body, `spec.${field}`)));
}

/** The Kustomizations that apply a commit before this one does. Flux orders only those that share a source. */
export function listPredecessors(owner: Owner, owners: readonly Owner[]): readonly Owner[] {
  if (owner.manifest.kind !== "Kustomization") return [];
  const found = new Set([owner]);
  for (const { manifest } of found)
    for (const entry of selectValues(manifest.body, "spec.dependsOn")) {
      if (selectString(entry, "readyExpr") !== undefined) continue;
      const namespace = selectString(entry, "namespace") ?? manifest.namespace;
      const next = owners.find(
        ({ name }) => name === `Kustomization ${namespace}/${selectString(entry, "name")}`,
      );
      if (next !== undefined && identifySource(next) === identifySource(owner)) found.add(next);
    }
  return [...found].slice(1);
}
