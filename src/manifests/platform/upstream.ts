import { labels } from "./labels.ts";
import type { Manifest } from "./manifest.ts";

/** Adds castle's labels to an upstream object, and removes its empty creation timestamp. */
export function relabel(upstream: Manifest, component: string, name: string): Manifest {
  const { creationTimestamp: _, ...metadata } = upstream.metadata;
  return {
    ...upstream,
    metadata: { ...metadata, labels: { ...metadata.labels, ...labels(component, name) } },
  };
}

/** Disables pruning, because accidentally removing a CRD from Git would delete all objects of its kind. */
export function keepOnRemoval(manifest: Manifest): Manifest {
  return annotate(manifest, "kustomize.toolkit.fluxcd.io/prune", "disabled");
}

export function annotate(manifest: Manifest, key: string, value: string): Manifest {
  const annotations = { ...manifest.metadata.annotations, [key]: value };
  return { ...manifest, metadata: { ...manifest.metadata, annotations } };
}
