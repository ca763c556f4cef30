import { APPS } from "../../manifests/platform/app-names.ts";
import type { DoctorInput } from "./rule.ts";
import type { UnseenObjects } from "../../manifests/read/objects/input.ts";
import { selectString, selectStrings } from "../../manifests/read/objects/fields.ts";
import type { Manifest } from "../../manifests/read/objects/manifest.ts";
import { isVariable } from "../../manifests/read/objects/variables.ts";

/** Sources that may add objects to a namespace. Empty for a running cluster, whose objects are all visible. */
export function findUnseenObjects(
  chart: Pick<DoctorInput, "at" | "manifests" | "unseen">,
  namespace: string,
): readonly UnseenObjects[] {
  if (chart.at !== undefined) return [];
  const all = unseenObjects(chart).filter(
    (unseen) => unseen.namespace === undefined || unseen.namespace === namespace,
  );
  const isComplete =
    all.length > 0 &&
    all.every((one) => isRendered(chart, one)) &&
    !chart.manifests.some(
      (one) =>
        (one.namespace === namespace || all.some(({ origin }) => origin === one.origin)) &&
        mayCreateObjects(one),
    );
  return isComplete ? [] : all;
}

/** Whether all charts that are installed from a place into a namespace were rendered. */
export function isRendered(
  { unseen = [] }: Pick<DoctorInput, "unseen">,
  { origin, namespace }: Omit<UnseenObjects, "source">,
): boolean {
  const charts = unseen.filter((one) => one.origin === origin && one.namespace === namespace);
  return charts.length > 0 && charts.every((one) => one.isRendered === true);
}

/** A pod with a role, or the operator of a custom resource, may create Services and pods. */
function mayCreateObjects({ apiVersion, kind, name }: Manifest): boolean {
  if (/RoleBinding$|^Gateway$/.test(kind) || isVariable(name)) return true;
  return (
    !/^[^.]*$|(?:\.k8s|toolkit\.fluxcd|^cert-manager|^traefik)\.io\//.test(apiVersion) &&
    !/(?:Secret|Monitor)$/.test(kind)
  );
}

/** Sources that the files refer to but do not contain, in all namespaces. */
export function unseenObjects({
  manifests,
  unseen,
}: Pick<DoctorInput, "manifests" | "unseen">): readonly UnseenObjects[] {
  return [...(unseen ?? []), ...manifests.flatMap((manifest) => chartObjects(manifest))];
}

/** The Helm charts that a Flux, k3s or Argo CD object installs. */
function chartObjects({ kind, name, namespace, body, origin }: Manifest): readonly UnseenObjects[] {
  // This release only deploys folders, which are read directly.
  if (name === APPS) return [];
  if (kind === "HelmRelease" || kind === "HelmChart")
    return [
      {
        namespace: selectString(body, "spec.targetNamespace") ?? namespace,
        source: `Helm chart ${name}`,
        origin,
      },
    ];
  const target = selectString(body, "spec.destination.namespace");
  return (kind === "Application" ? ["spec.source.chart", "spec.sources.chart"] : [])
    .flatMap((path) => selectStrings(body, path))
    .map((chart) => ({ namespace: target, source: `Helm chart ${chart}`, origin }));
}
