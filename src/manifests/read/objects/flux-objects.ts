import { findDeployer, FLUX_KINDS, type FluxKind } from "../../../clients/flux/model.ts";
import { assessFluxObject, findReleaseError } from "../../../clients/flux/readiness.ts";
import type { Verdict } from "../../../clients/kubernetes/conditions.ts";
import { findCondition } from "../../../clients/kubernetes/model/meta.ts";
import { KEPT_SYNC_NAME } from "../../platform/flux-sync.ts";
import { isTrue, selectMap } from "./fields.ts";
import { parseObject } from "./live-objects.ts";
import { type Manifest, objectName } from "./manifest.ts";

/** A Flux source, Kustomization or HelmRelease. */
export interface FluxObject {
  readonly manifest: Manifest;
  /** KIND NAMESPACE/NAME */
  readonly object: string;
  readonly suspended: boolean;
  readonly created: string | undefined;
  /** Its controller has reconciled it at least once. */
  readonly seen: boolean;
  readonly verdict: Verdict;
  /** When its Ready condition last changed. */
  readonly since: string | undefined;
  /** The Helm error, if the verdict only reports a rollback or the number of attempts. */
  readonly releaseError: string | undefined;
  /** The last fetched or applied revision. */
  readonly revision: string | undefined;
  readonly branch: string | undefined;
  /** KIND NAMESPACE/NAME, like the dependencies. */
  readonly source: string | undefined;
  readonly dependencies: readonly string[];
}

export function fluxObjects(manifests: readonly Manifest[], kind: FluxKind): readonly FluxObject[] {
  return manifests.flatMap((manifest): FluxObject | [] => {
    // A kustomization.yaml has the same kind.
    if (manifest.kind !== kind || !manifest.apiVersion.includes(".toolkit.fluxcd.io/")) return [];
    // A file may have variables or mistakes in other fields, and only its suspension is judged.
    const found =
      parseObject(manifest, FLUX_KINDS[kind]) ??
      FLUX_KINDS[kind].shape.parse({ spec: { suspend: isTrue(manifest.body, "spec.suspend") } });
    const { metadata, spec, status } = found;
    // A HelmRepository of this type only holds settings, and never gets a status.
    if (spec.type === "oci") return [];
    const verdict = assessFluxObject(found);
    const deployed = status.history.find((one) => one.status === "deployed");
    const reference = spec.sourceRef ?? spec.chartRef;
    return {
      manifest,
      object: objectName(manifest),
      suspended: spec.suspend,
      created: metadata.creationTimestamp,
      seen: (status.observedGeneration ?? -1) >= 0 || status.conditions.length > 0,
      verdict,
      since: findCondition(found, "Ready")?.lastTransitionTime,
      releaseError: findReleaseError(found, verdict),
      revision: status.artifact?.revision ?? status.lastAppliedRevision ?? deployed?.chartVersion,
      branch: spec.ref?.branch,
      source:
        reference === undefined
          ? status.helmChart && `HelmChart ${status.helmChart}`
          : objectName({
              kind: reference.kind ?? "GitRepository",
              namespace: reference.namespace ?? manifest.namespace,
              name: reference.name,
            }),
      dependencies: spec.dependsOn.map(({ name, namespace = manifest.namespace }) =>
        objectName({ kind, namespace, name }),
      ),
    };
  });
}

/** The HelmRelease or Kustomization that applied an object, by Flux's labels. */
export function findFluxOwner(manifest: Manifest): Pick<Manifest, "kind" | "namespace" | "name"> | undefined {
  for (const kind of ["HelmRelease", "Kustomization"] as const) {
    const found = findDeployer(manifest, kind);
    if (found !== undefined)
      return { kind, name: found.name, namespace: found.namespace ?? manifest.namespace };
  }
  return undefined;
}

/** Whether a Kustomization may run on Flux before 0.18, which had no other API version and accepted more manifests. */
export function isLegacyKustomization(apiVersion: unknown): boolean {
  return apiVersion === "kustomize.toolkit.fluxcd.io/v1beta1";
}

/** Whether the cluster runs the user's own Flux, whose flux-system is then no component of castle's. */
export function keepsFlux(manifests: readonly Manifest[]): boolean {
  return manifests.some(({ kind, name }) => kind === "Kustomization" && name === KEPT_SYNC_NAME);
}

export function isSuspended({ body, appliedBy }: Manifest): boolean {
  return isTrue([body, appliedBy?.body], "spec.suspend");
}

/** Whether a controller copies a Secret or ConfigMap from or to other namespaces. */
export function isReplicated(body: unknown): boolean {
  return /reflect|replicat|kubed.*sync/.test(Object.keys(selectMap(body, "metadata.annotations")).join());
}
