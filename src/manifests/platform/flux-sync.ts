import type { GitopsSettings } from "../../spec/castle.ts";
import { APPS } from "./app-names.ts";
import type { Component } from "./component.ts";
import { FLUX_NAMESPACE } from "./flux-controller.ts";
import { labels } from "./labels.ts";
import type { Manifest } from "./manifest.ts";
import type { PlatformContext } from "./platform-context.ts";

/** Holds the age identity that decrypts secrets in Git, under a key that ends in .agekey. */
export const SOPS_SECRET = "sops-age";

/** The Kustomization of Flux itself, and the GitRepository that a user's own Kustomizations follow as well. */
export const SYNC_NAME = "flux-system";

/** Replaces the component flux-system if Flux is the user's, and has only castle's sources and Kustomizations. */
export const KEPT_SYNC_NAME = "castle-sync";

/** Whether this is the component that defines all others. */
export function isRoot(component: string): boolean {
  return component === SYNC_NAME || component === KEPT_SYNC_NAME;
}

export function nameRoot(isFluxKept: boolean): "flux-system" | "castle-sync" {
  return isFluxKept ? KEPT_SYNC_NAME : SYNC_NAME;
}

/** castle's folder in the repository, without a slash at its ends. */
export function generatedFolder({ path }: GitopsSettings): string {
  return `${path}/castle`;
}

/** The folder of the user's overrides, with one subfolder per component and no leading or trailing slash. */
export function overridesFolder({ path }: GitopsSettings): string {
  return `${path}/overrides`;
}

/** At this interval, a push is applied and health-checked within a minute. */
const GIT_INTERVAL = "20s";
/** A change by hand in the cluster is reverted within this time. */
const DRIFT_INTERVAL = "1m";
/**
 * The interval for CRD-only components: on each reconciliation, the API server revalidates all their schemas and rules.
 */
const DEFINITIONS_INTERVAL = "1h";
const RETRY_INTERVAL = "5s";
/** The time that Flux has to apply a revision and find its workloads healthy. */
export const APPLY_TIMEOUT_MINUTES = 3;

/**
 * A component waits only until its dependency has been applied once. Otherwise, every push would wait for the
 * dependency to reach the same revision.
 */
const HAS_BEEN_APPLIED = "has(dep.status) && has(dep.status.lastAppliedRevision)";

/**
 * The Flux sources and the order in which they are applied. Each component has its own GitRepository, so castle can
 * make Flux fetch only the one whose folder changed, and the others add no load on the API servers.
 */
export function renderFluxSync(
  gitops: GitopsSettings,
  repository: PlatformContext["repository"],
  components: readonly Component[],
): Readonly<Record<string, readonly Manifest[]>> {
  return {
    "sources.yaml": components.map(({ name }) => gitRepository(gitops, repository, name)),
    "order.yaml": components.map(({ name, dependsOn, files, optionalWorkloads }) =>
      kustomization(gitops, name, {
        ...(dependsOn.length === 0
          ? {}
          : { dependsOn: dependsOn.map((name) => ({ name, readyExpr: HAS_BEEN_APPLIED })) }),
        ...healthChecks(Object.values(files).flat(), optionalWorkloads),
        ...(hasOnlyDefinitions(Object.values(files).flat()) ? { interval: DEFINITIONS_INTERVAL } : {}),
        // A reverted commit of castle's must not delete the applications.
        ...(name === APPS ? { deletionPolicy: "Orphan" } : {}),
      }),
    ),
  };
}

/** The root of the user's tree, as `flux bootstrap` creates it. It is the user's, so it has none of castle's labels. */
export function renderUserRoot(
  gitops: GitopsSettings,
  repository: PlatformContext["repository"],
  path: string,
): readonly Manifest[] {
  const metadata = { name: SYNC_NAME, namespace: FLUX_NAMESPACE };
  const root = kustomization(gitops, SYNC_NAME, { path: `./${path}`, interval: "10m", retryInterval: "15s" });
  return [gitRepository(gitops, repository, SYNC_NAME), root].map((object) => ({ ...object, metadata }));
}

/** The object as the Kustomization of its component applies it. */
export function labelAsApplied(object: Manifest, component: string): Manifest {
  const owner = {
    "kustomize.toolkit.fluxcd.io/name": component,
    "kustomize.toolkit.fluxcd.io/namespace": FLUX_NAMESPACE,
  };
  return { ...object, metadata: { ...object.metadata, labels: { ...object.metadata.labels, ...owner } } };
}

function hasOnlyDefinitions(objects: readonly Manifest[]): boolean {
  return objects.length > 0 && objects.every(({ kind }) => kind === "CustomResourceDefinition");
}

const WORKLOADS = new Set(["DaemonSet", "Deployment", "StatefulSet", "HelmRelease"]);

/**
 * A component counts as applied when its workloads are healthy. `wait: true` would read every object again after each
 * apply, although only these can be unhealthy.
 */
function healthChecks(objects: readonly Manifest[], optional: readonly string[] = []): object {
  const checks = objects
    .filter(({ kind, metadata }) => WORKLOADS.has(kind) && !optional.includes(metadata.name))
    .map(({ apiVersion, kind, metadata: { name, namespace } }) => ({ apiVersion, kind, name, namespace }));
  return checks.length === 0 ? {} : { healthChecks: checks };
}

function gitRepository(
  { branch }: GitopsSettings,
  { url, secret }: PlatformContext["repository"],
  name: string,
): Manifest {
  return {
    apiVersion: "source.toolkit.fluxcd.io/v1",
    kind: "GitRepository",
    metadata: { name, namespace: FLUX_NAMESPACE, labels: labels(name, name) },
    spec: {
      interval: GIT_INTERVAL,
      ref: { branch },
      ...(secret === undefined ? {} : { secretRef: { name: secret } }),
      timeout: "20s",
      url,
    },
  };
}

function kustomization(gitops: GitopsSettings, name: string, spec: object): Manifest {
  return {
    apiVersion: "kustomize.toolkit.fluxcd.io/v1",
    kind: "Kustomization",
    metadata: { name, namespace: FLUX_NAMESPACE, labels: labels(name, name) },
    spec: {
      decryption: { provider: "sops", secretRef: { name: SOPS_SECRET } },
      interval: DRIFT_INTERVAL,
      path: `./${generatedFolder(gitops)}/${name}`,
      prune: true,
      retryInterval: RETRY_INTERVAL,
      sourceRef: { kind: "GitRepository", name },
      timeout: `${APPLY_TIMEOUT_MINUTES}m`,
      wait: false,
      ...spec,
    },
  };
}
