import type { FindingBody, Rule } from "../rule.ts";
import { selectString, selectStrings } from "../../../manifests/read/objects/fields.ts";
import { isLegacyKustomization, isSuspended } from "../../../manifests/read/objects/flux-objects.ts";
import { type Manifest, objectName } from "../../../manifests/read/objects/manifest.ts";
import {
  checkFiles,
  findFluxApp,
  type Inventory,
  isKustomization,
  listImplicitNamespaces,
  locate,
  readNamespace,
} from "../references/inventory.ts";
import { listCharts, mayExist } from "../references/resolve.ts";

/** Well-known namespaced kinds, matched against "APIVERSION KIND". Other kinds need a CRD in the repository. */
const NAMESPACED = [
  /^v1 (?!Namespace$|Node$|PersistentVolume$|ComponentStatus$)/,
  /^(?:apps|batch|autoscaling|(?:coordination|discovery)\.k8s\.io)\//,
  /^policy\/\w+ PodDisruptionBudget$/,
  /\.k8s\.io\/\w+ (?:Ingress|NetworkPolicy|Role|RoleBinding|Gateway|[A-Z]+Route|ReferenceGrant|VolumeSnapshot)$/,
  /^(?:\w+\.toolkit\.fluxcd\.io|traefik\.io|traefik\.containo\.us|metallb\.io|monitoring\.coreos\.com)\//,
  /^(?:cert-manager\.io|external-secrets\.io|bitnami\.com)\/\w+ (?!Cluster)/,
  /^(?:postgresql\.cnpg\.io|argoproj\.io|keda\.sh|volsync\.backube|velero\.io)\/\w+ (?!Cluster\w)/,
  /^cilium\.io\/\w+ CiliumNetworkPolicy$/,
];
/** Created by Kubernetes, or when Flux or Argo CD is installed. */
const PREEXISTING = ["default", "kube-system", "kube-public", "kube-node-lease", "flux-system", "argocd"];

export const missingNamespace: Rule = {
  id: "missing-namespace",
  title: "An object has no namespace, or its namespace is never created",
  diagnose: checkFiles((inventory) => {
    const definitions = inventory.objects.filter(({ kind }) => kind === "CustomResourceDefinition");
    const objects = inventory.objects.filter(
      (one) => one.appliedBy !== undefined && isNamespaced(one, definitions),
    );
    return [...objects.flatMap((one) => checkSpecified(inventory, one)), ...checkCreated(inventory, objects)];
  }),
};

function isNamespaced({ apiVersion, kind }: Manifest, definitions: readonly Manifest[]): boolean {
  return (
    NAMESPACED.some((pattern) => pattern.test(`${apiVersion} ${kind}`)) ||
    definitions.some(
      ({ body }) =>
        selectString(body, "spec.names.kind") === kind &&
        apiVersion.startsWith(`${selectString(body, "spec.group")}/`) &&
        selectString(body, "spec.scope") === "Namespaced",
    )
  );
}

/** Unlike kubectl, Flux does not fall back to the default namespace. */
function checkSpecified(inventory: Inventory, manifest: Manifest): readonly FindingBody[] {
  const app = findFluxApp(inventory, manifest);
  if (app === undefined || readNamespace(manifest) !== undefined) return [];
  if (selectString(app.body, "spec.targetNamespace") !== undefined) return [];
  const isLegacy = isLegacyKustomization(app.apiVersion);
  const alternative = isKustomization(app)
    ? `targetNamespace in ${objectName(app)} (${app.origin})`
    : "namespace in a kustomization.yaml";
  // A namespace for all objects would move the others, and so delete their data.
  const movesOthers = inventory.objects.some(
    (one) => one.appliedBy?.origin === app.origin && readNamespace(one) !== undefined,
  );
  return [
    {
      severity: isLegacy ? "warning" : "critical",
      message: `it has no namespace, so Flux ${isLegacy ? "0.18 or later " : ""}fails with "namespace not specified"`,
      ...locate(manifest, "metadata.namespace is not set"),
      object: `${manifest.kind} ${manifest.name}`,
      fix: `set metadata.namespace${movesOthers ? "" : `, or set ${alternative}`}`,
    },
  ];
}

function checkCreated(inventory: Inventory, objects: readonly Manifest[]): readonly FindingBody[] {
  const { coverage, input } = inventory;
  const managesNamespaces = inventory.objects.some(
    ({ kind, name }) => kind === "Namespace" && !PREEXISTING.includes(name),
  );
  if (coverage === "partial" || (coverage === "repository" && !managesNamespaces)) return [];
  if (listCharts(inventory, undefined).some((chart) => /namespace|tenant/.test(chart))) return [];
  const known = new Set([
    ...PREEXISTING,
    // A helmfile, which often bootstraps the cluster, creates the namespaces of its releases.
    ...(input.repository?.documents ?? []).flatMap(({ body }) => selectStrings(body, "releases.namespace")),
    ...(input.roots ?? []).map(({ namespace }) => namespace),
    ...[...inventory.objects, ...(input.elsewhere ?? [])].flatMap(listImplicitNamespaces),
  ]);
  const uses = objects
    .filter((one) => !isSuspended(one))
    .flatMap((manifest) => listUsedNamespaces(manifest).map((name) => ({ manifest, name })));
  return uses.flatMap(({ manifest, name }): FindingBody | [] => {
    if (known.has(name)) return [];
    known.add(name);
    if (mayExist(inventory, { kind: "Namespace", name })) return [];
    // Argo CD applies a chart's output itself, so the chart can contain its own Namespace.
    if (findFluxApp(inventory, manifest) === undefined && listCharts(inventory, name).length > 0) return [];
    return {
      // It may have been created by hand.
      severity: "warning",
      message: `no manifest creates namespace ${name}, so it must already exist in the cluster`,
      ...locate(manifest, `uses namespace ${name}`),
      fix: "add a Namespace manifest, or correct the namespace if it does not exist in the cluster",
    };
  });
}

function listUsedNamespaces({ kind, body }: Manifest): readonly string[] {
  const installsHere =
    kind === "HelmRelease" && selectString(body, "spec.kubeConfig.secretRef.name") === undefined;
  return [
    ...selectStrings(body, "metadata.namespace"),
    ...(installsHere ? selectStrings(body, "spec.targetNamespace") : []),
  ];
}
