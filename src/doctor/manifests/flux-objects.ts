import { z } from "zod";
import { assessFluxObject, findReleaseError } from "../../gitops/flux-verdict.ts";
import { type Verdict, conditionShape } from "../../kubernetes/conditions.ts";
import { lenientList } from "./lenient.ts";
import type { Manifest } from "./manifest.ts";
import { objectName } from "./manifest.ts";

const Reference = z.object({
  kind: z.string().optional(),
  name: z.string(),
  namespace: z.string().optional(),
});
const Attempt = z
  .object({
    chartVersion: z.string(),
    status: z.string(),
    lastReconciledStatus: z.string(),
    metadata: z.record(z.string(), z.string()),
  })
  .partial();
const Flux = z.object({
  metadata: z.object({ creationTimestamp: z.iso.datetime().optional(), generation: z.number().optional() }),
  spec: z.object({
    suspend: z.boolean().default(false),
    type: z.string().optional(),
    ref: z.object({ branch: z.string().optional() }).optional(),
    sourceRef: Reference.optional(),
    chartRef: Reference.optional(),
    dependsOn: lenientList(Reference),
  }),
  status: z
    .object({
      observedGeneration: z.number().optional(),
      artifact: z.object({ revision: z.string() }).optional(),
      lastAppliedRevision: z.string().optional(),
      lastAttemptedRevision: z.string().optional(),
      helmChart: z.string().optional(),
      history: lenientList(Attempt),
      conditions: lenientList(conditionShape),
    })
    .prefault({}),
});

/** A Flux source, Kustomization or HelmRelease. */
export interface FluxObject {
  readonly manifest: Manifest;
  /** KIND NAMESPACE/NAME */
  readonly object: string;
  readonly suspended: boolean;
  readonly created: Date | undefined;
  /** Its controller has reconciled it at least once. */
  readonly seen: boolean;
  readonly verdict: Verdict;
  /** When its Ready condition last changed. */
  readonly since: Date | undefined;
  /** The Helm error, if the verdict only reports a rollback or the number of attempts. */
  readonly releaseError: string | undefined;
  /** The last fetched or applied revision. */
  readonly revision: string | undefined;
  readonly branch: string | undefined;
  /** KIND NAMESPACE/NAME, like the dependencies. */
  readonly source: string | undefined;
  readonly dependencies: readonly string[];
}

export function fluxObjects(
  manifests: readonly Manifest[],
  kind: "GitRepository" | "HelmRepository" | "OCIRepository" | "HelmChart" | "HelmRelease" | "Kustomization",
): readonly FluxObject[] {
  return manifests.flatMap((manifest): FluxObject[] => {
    // A kustomization.yaml has the same kind.
    if (manifest.kind !== kind || !manifest.apiVersion.includes(".toolkit.fluxcd.io/")) return [];
    const found = Flux.safeParse(manifest.body).data;
    if (found === undefined) return [];
    const { metadata, spec, status } = found;
    // A HelmRepository of this type only holds settings, and never gets a status.
    if (spec.type === "oci") return [];
    const verdict = assessFluxObject(found);
    const deployed = status.history.find((one) => one.status === "deployed");
    const since = status.conditions.find(({ type }) => type === "Ready")?.lastTransitionTime;
    return [
      {
        manifest,
        object: objectName(manifest),
        suspended: spec.suspend,
        created: metadata.creationTimestamp === undefined ? undefined : new Date(metadata.creationTimestamp),
        seen: (status.observedGeneration ?? -1) >= 0 || status.conditions.length > 0,
        verdict,
        since: since === undefined ? undefined : new Date(since),
        releaseError: findReleaseError(found, verdict),
        revision: status.artifact?.revision ?? status.lastAppliedRevision ?? deployed?.chartVersion,
        branch: spec.ref?.branch,
        source: findSource(found, manifest),
        dependencies: spec.dependsOn.map(({ name, namespace = manifest.namespace }) =>
          objectName({ kind, namespace, name }),
        ),
      },
    ];
  });
}

function findSource({ spec, status }: z.infer<typeof Flux>, manifest: Manifest): string | undefined {
  const reference = spec.sourceRef ?? spec.chartRef;
  if (reference === undefined) return status.helmChart && `HelmChart ${status.helmChart}`;
  const { kind = "GitRepository", namespace = manifest.namespace, name } = reference;
  return objectName({ kind, namespace, name });
}

/** The HelmRelease or Kustomization that applied an object, by Flux's labels. */
export function findFluxOwner({
  labels,
  namespace,
}: Manifest): Pick<Manifest, "kind" | "namespace" | "name"> | undefined {
  const isHelm = labels["helm.toolkit.fluxcd.io/name"] !== undefined;
  const [kind, group] = isHelm ? ["HelmRelease", "helm"] : ["Kustomization", "kustomize"];
  const name = labels[`${group}.toolkit.fluxcd.io/name`];
  if (name === undefined) return undefined;
  return { kind, name, namespace: labels[`${group}.toolkit.fluxcd.io/namespace`] ?? namespace };
}

/** Whether a Kustomization may run on Flux before 0.18, which had no other API version and accepted more manifests. */
export function isLegacyKustomization(apiVersion: unknown): boolean {
  return apiVersion === "kustomize.toolkit.fluxcd.io/v1beta1";
}
