import type { FindingBody } from "../rule.ts";
import { listStrings, selectString } from "../../../manifests/read/objects/fields.ts";
import { isSuspended } from "../../../manifests/read/objects/flux-objects.ts";
import type { Manifest } from "../../../manifests/read/objects/manifest.ts";
import { isVariable } from "../../../manifests/read/objects/variables.ts";
import { isTypo } from "../../../spec/nearest.ts";
import { unseenObjects } from "../unseen.ts";
import { type Inventory, locate, readNamespace } from "./inventory.ts";

export interface Target {
  readonly kind: string;
  /** Undefined if the kind is cluster-scoped or the namespace is unknown. */
  readonly namespace?: string | undefined;
  readonly name: string;
}

export interface Reference {
  readonly from: Manifest;
  readonly field: string;
  readonly target: Target;
  /** Kinds that are often confused with the target's. */
  readonly similarKinds?: readonly string[];
  /** What happens if the target is missing. */
  readonly effect: string;
  /** The fix if `match` is the object that was meant. */
  readonly suggest: (match: Manifest) => string;
}

/** Kinds that charts commonly create without their values showing it. */
const CHART_KINDS = /Issuer$|^Middleware|^IPAddressPool$|Advertisement$|^ConfigMap$|^Secret$/;
/** Kinds that can contain templates of other objects. */
const GENERATORS =
  /^(?:HelmRelease|HelmChart|Application|ResourceSet|GitOpsSet|(?:Cluster|Generating)?Policy)$/;
/** Remote sources that install a controller or its CRDs, and hold none of the user's configuration. */
const INSTALLERS = /\bcrds?\b|\/releases\/|flux-manifests|gateway-api|metallb\/metallb/;
const SERIAL = /\d|\b[a-z]\b/g;

/** Reports a missing target, if the files are complete enough or contain the object that was probably meant. */
export function checkReference(inventory: Inventory, reference: Reference): readonly FindingBody[] {
  const { from, field, target, similarKinds = [], effect, suggest } = reference;
  if (isSuspended(from) || mayExist(inventory, target)) return [];
  const { objects, coverage } = inventory;
  const match = [target.kind, ...similarKinds]
    .flatMap((kind) => objects.filter((one) => one !== from && one.kind === kind && one.name === target.name))
    .at(0);
  const peers = objects.filter((one) => one !== from && isTarget(one, { ...target, name: one.name }));
  const hasCharts = CHART_KINDS.test(target.kind) && listCharts(inventory, target.namespace).length > 0;
  // A cluster's ClusterIssuers are usually defined in one place, whatever charts it has.
  const isExpected = hasCharts
    ? target.kind === "ClusterIssuer" && peers.length > 0
    : coverage !== "partial" || (CHART_KINDS.test(target.kind) && peers.length > 0);
  const similar = findSimilar(peers, target);
  if ((match ?? similar) === undefined && !isExpected) return [];
  // Without a match, the target may have been created by hand.
  const isCertain =
    match !== undefined &&
    coverage === "cluster" &&
    !hasCharts &&
    !mayBeGenerated(inventory, target) &&
    !field.startsWith("spec.values");
  const fix = similar ? `did you mean ${similar.name}?` : `correct ${field}, or add the ${target.kind}`;
  const shown = match === undefined ? peers.filter((one) => one === similar || peers.length <= 3) : [match];
  return [
    {
      severity: isCertain ? "critical" : "warning",
      message: `${formatTarget(target)} is not defined, so ${effect}`,
      ...locate(
        from,
        `${field} refers to ${target.name}`,
        shown.map((one) => `${one.origin}: defines ${formatTarget(one)}`),
      ),
      fix: match === undefined ? fix : suggest(match),
    },
  ];
}

/** Whether the repository defines the target, or has something unreadable that is likely to. */
export function mayExist(inventory: Inventory, target: Target): boolean {
  const { input, objects } = inventory;
  if (isVariable(`${target.namespace}/${target.name}`)) return true;
  if ([objects, input.elsewhere ?? []].some((list) => list.some((one) => isTarget(one, target)))) return true;
  // An unread source is unlikely to define a near duplicate of an object in the files.
  if (findSimilar(objects, target) !== undefined) return false;
  const isWrongKind =
    target.kind === "Issuer" &&
    objects.some(({ kind, name }) => kind === "ClusterIssuer" && name === target.name);
  if (mayBeGenerated(isWrongKind ? { ...inventory, input: { ...input, unseen: [] } } : inventory, target))
    return true;
  // Charts name their objects after the release.
  return (
    CHART_KINDS.test(target.kind) &&
    listCharts(inventory, target.namespace).some(
      (chart) =>
        target.name.includes(chart) || (target.kind.endsWith("Issuer") && /issuer|webhook/.test(chart)),
    )
  );
}

/** The object whose name the target misspells. Names in a series, such as db1 and db2 or zone-a and zone-b, do not count. */
function findSimilar(objects: readonly Manifest[], target: Target): Manifest | undefined {
  return objects.find(
    (one) =>
      isTarget(one, { ...target, name: one.name }) &&
      isTypo(one.name, target.name) &&
      one.name.replaceAll(SERIAL, "") !== target.name.replaceAll(SERIAL, ""),
  );
}

/** Whether a remote source, a failed build or an embedded template may produce objects of a kind. */
export function mayBeGenerated(
  { input, objects }: Inventory,
  { kind, namespace }: Omit<Target, "name">,
): boolean {
  const isUnread = (input.unseen ?? []).some(
    (one) =>
      !one.source.startsWith("Helm chart ") &&
      overlaps(one.namespace, namespace) &&
      (kind === "Namespace" || !INSTALLERS.test(one.source)),
  );
  return isUnread || objects.some((one) => GENERATORS.test(one.kind) && mayGenerate(one, kind));
}

function mayGenerate({ body }: Manifest, kind: string): boolean {
  if (selectString(body, "spec.chart.spec.chart") === "flux2-sync")
    return /^(?:Kustomization|GitRepository)$/.test(kind);
  if (!JSON.stringify(body).includes(kind)) return false;
  return listStrings(body).some(({ path, text }) =>
    text === kind
      ? /(?:resources|objects|manifests|deploy|generate|content)\.kind$/i.test(path)
      : text.includes("apiVersion:") && text.includes(`kind: ${kind}`),
  );
}

/** The names of the Helm releases in a namespace. The MetalLB chart is omitted if the files configure MetalLB. */
export function listCharts({ input, objects }: Inventory, namespace: string | undefined): readonly string[] {
  return unseenObjects(input)
    .filter((one) => overlaps(one.namespace, namespace))
    .flatMap(({ source }) => /^Helm chart (.+)/.exec(source)?.[1] ?? [])
    .filter((chart) => chart !== "metallb" || !objects.some(({ kind }) => kind === "IPAddressPool"));
}

export function isTarget(manifest: Manifest, { kind, namespace, name }: Target): boolean {
  return (
    manifest.kind === kind && overlaps(manifest.name, name) && overlaps(readNamespace(manifest), namespace)
  );
}

/** Whether a defined name can equal the wanted one. Only the text before a variable is known. */
function overlaps(defined: string | undefined, wanted: string | undefined): boolean {
  if (defined === undefined || wanted === undefined || defined === wanted) return true;
  return isVariable(defined) && wanted.startsWith(defined.replace(/(?:[${<]|ENC\[).*/s, ""));
}

/** Reads a `{kind, namespace, name}` reference. The namespace defaults to that of the referring object. */
export function readTarget(from: Manifest, reference: unknown, kind: string): readonly Target[] {
  const name = selectString(reference, "name");
  const namespace = selectString(reference, "namespace") ?? readNamespace(from);
  return name === undefined ? [] : [{ kind, namespace, name }];
}

function formatTarget({ kind, namespace, name }: Target): string {
  return namespace === undefined || kind === "ClusterIssuer"
    ? `${kind} ${name}`
    : `${kind} ${namespace}/${name}`;
}
