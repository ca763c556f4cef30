import { z } from "zod";
import { APPS } from "../../manifests/platform/app-names.ts";
import type { DoctorInput } from "./rule.ts";
import type { UnseenObjects } from "../../manifests/read/objects/input.ts";
import type { Manifest } from "../../manifests/read/objects/manifest.ts";
import { isVariable } from "../../manifests/read/objects/variables.ts";

const Release = z.object({
  kind: z.enum(["HelmRelease", "HelmChart"]),
  spec: z.object({ targetNamespace: z.string().optional() }).default({}),
});
const ChartSource = z.object({ chart: z.string() });
const Application = z.object({
  kind: z.literal("Application"),
  spec: z.object({
    source: z.unknown().optional(),
    sources: z.array(z.unknown()).default([]),
    destination: z.object({ namespace: z.string().optional() }).default({}),
  }),
});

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
function chartObjects({ name, namespace, body, origin }: Manifest): readonly UnseenObjects[] {
  // This release only deploys folders, which are read directly.
  if (name === APPS) return [];
  const release = Release.safeParse(body).data;
  if (release !== undefined) {
    return [{ namespace: release.spec.targetNamespace ?? namespace, source: `Helm chart ${name}`, origin }];
  }
  const spec = Application.safeParse(body).data?.spec;
  if (spec === undefined) return [];
  const charts = [spec.source, ...spec.sources].flatMap((source) => ChartSource.safeParse(source).data ?? []);
  return charts.map(({ chart }) => ({
    namespace: spec.destination.namespace,
    source: `Helm chart ${chart}`,
    origin,
  }));
}
