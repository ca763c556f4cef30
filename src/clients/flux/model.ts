import { z } from "zod";
import { defineKind, type ObjectOf, type ResourceKind } from "../kubernetes/model/kind.ts";
import {
  conditions,
  flag,
  listOf,
  type Metadata,
  optionalText,
  strings,
  struct,
  text,
  timestamp,
} from "../kubernetes/model/meta.ts";

/** The namespace defaults to that of the object with the reference. */
const referenceShape = z.object({ kind: optionalText, name: text, namespace: optionalText });
export type Reference = z.infer<typeof referenceShape>;

/** A finished reconciliation of a Kustomization, or a release of a HelmRelease. */
const attemptShape = z.object({
  lastReconciledStatus: optionalText,
  metadata: strings,
  status: optionalText,
  chartName: optionalText,
  chartVersion: optionalText,
});

/** Flux's kinds share these fields, and each leaves those of the others empty. */
const fields = {
  spec: struct({
    suspend: flag,
    sourceRef: referenceShape.optional(),
    dependsOn: listOf(referenceShape),
    // Sources:
    url: text,
    ref: z.object({ branch: optionalText }).optional(),
    secretRef: referenceShape.optional(),
    /** A HelmRepository of the type `oci` only holds settings, and never gets a status. */
    type: optionalText,
    // Kustomizations:
    path: text,
    prune: z.boolean().default(true),
    deletionPolicy: z.string().default("MirrorPrune"),
    decryption: z.object({ secretRef: referenceShape.optional() }).optional(),
    // HelmReleases:
    chartRef: referenceShape.optional(),
    valuesFrom: listOf(z.unknown()),
  }),
  status: struct({
    conditions,
    observedGeneration: z.number().optional(),
    lastHandledReconcileAt: optionalText,
    // Sources:
    artifact: z.object({ revision: text, lastUpdateTime: timestamp }).optional(),
    // Kustomizations and HelmReleases:
    lastAppliedRevision: optionalText,
    lastAttemptedRevision: optionalText,
    lastAttemptedRevisionDigest: optionalText,
    /** Newest first. */
    history: listOf(attemptShape),
    /** Each id is NAMESPACE_NAME_GROUP_KIND. */
    inventory: struct({ entries: listOf(z.object({ id: text })) }),
    /** NAMESPACE/NAME */
    helmChart: optionalText,
  }),
};

const SOURCES = "source.toolkit.fluxcd.io/v1";
export const GitRepositories = defineKind(SOURCES, "GitRepository", fields);
export const HelmRepositories = defineKind(SOURCES, "HelmRepository", fields);
export const OCIRepositories = defineKind(SOURCES, "OCIRepository", fields);
export const HelmCharts = defineKind(SOURCES, "HelmChart", fields);
export const Kustomizations = defineKind("kustomize.toolkit.fluxcd.io/v1", "Kustomization", fields);
export const HelmReleases = defineKind("helm.toolkit.fluxcd.io/v2", "HelmRelease", fields);

export type GitRepository = ObjectOf<typeof GitRepositories>;
export type Kustomization = ObjectOf<typeof Kustomizations>;
/** An object that applies manifests. */
export type Deployer = Kustomization | ObjectOf<typeof HelmReleases>;
export type FluxObject =
  | Deployer
  | GitRepository
  | ObjectOf<typeof HelmRepositories | typeof OCIRepositories | typeof HelmCharts>;
export type FluxKind = FluxObject["kind"];

export const FLUX_KINDS: Readonly<Record<FluxKind, ResourceKind<FluxObject>>> = {
  GitRepository: GitRepositories,
  HelmRepository: HelmRepositories,
  OCIRepository: OCIRepositories,
  HelmChart: HelmCharts,
  Kustomization: Kustomizations,
  HelmRelease: HelmReleases,
};

/** Identifies a Flux object, which need not have been read. */
export interface FluxKey {
  readonly kind: FluxKind;
  readonly metadata: Pick<Metadata, "namespace" | "name">;
}

/** @param from the object with the reference */
export function findReferenced<T extends FluxKey>(
  objects: readonly T[],
  from: FluxKey,
  wanted: Reference | undefined,
): T | undefined {
  const namespace = wanted?.namespace ?? from.metadata.namespace;
  return objects.find(
    ({ kind, metadata }) =>
      kind === wanted?.kind && metadata.name === wanted.name && metadata.namespace === namespace,
  );
}

type Labeled = { readonly labels: Readonly<Record<string, string>> };

/** Flux labels every object with the Kustomization or HelmRelease that applied it. */
export function findDeployer({ labels }: Labeled, kind: FluxKind): Reference | undefined {
  const prefix = `${kind === "HelmRelease" ? "helm" : "kustomize"}.toolkit.fluxcd.io`;
  const name = labels[`${prefix}/name`];
  return name === undefined ? undefined : { kind, name, namespace: labels[`${prefix}/namespace`] };
}

export function isDeployedBy(object: Labeled, { kind, metadata }: FluxKey): boolean {
  const found = findDeployer(object, kind);
  return found?.name === metadata.name && found.namespace === metadata.namespace;
}

/** The commit of `main@sha1:COMMIT`, or of the older form `main/COMMIT`. */
export function revisionCommit(revision: string | undefined): string | undefined {
  return /([0-9a-f]{40})$/.exec(revision ?? "")?.[1];
}
