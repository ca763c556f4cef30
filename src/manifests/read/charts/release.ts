import type { Manifest } from "../objects/manifest.ts";
import type { BuiltObject, Fields } from "../repository/objects.ts";
import type { SourceFiles } from "../repository/source-files.ts";

/** Where a repository asks for a chart. */
export type ChartUse =
  /** `objects` has the release's sources and `valuesFrom`, after substitution. */
  | { readonly kind: "flux"; readonly release: Manifest; readonly objects: readonly Manifest[] }
  /** `source` is an item of the Application's `spec.sources`, or its `spec.source`. */
  | { readonly kind: "argo"; readonly application: BuiltObject; readonly source: Fields }
  /** `entry` is an item of `helmCharts` in the kustomization in `folder`. */
  | { readonly kind: "kustomize"; readonly entry: Fields; readonly globals: Fields; readonly folder: string };

/** A chart with its values, ready to render. */
export interface Release {
  /** Helm's name of the release. */
  readonly name: string;
  readonly namespace: string;
  /** Where Helm stores the release's history. */
  readonly storageNamespace: string;
  /** The chart's name, or its path in the repository. */
  readonly chart: string;
  readonly version: string | undefined;
  /** A digest of all inputs. It does not depend on where the repository is checked out. */
  readonly key: string;
  /** Values that come from Secrets, and must not be shown. */
  readonly secrets: readonly string[];
  /** A digest of the ciphertext in its values files, if they have any. */
  readonly hidden?: string | undefined;
}

export interface RenderedChart {
  /** The release's objects after post-rendering, with their namespaces. */
  readonly objects: readonly Fields[];
  /** Without tests. */
  readonly hooks: readonly Fields[];
  /** From the folder crds, which Helm never deletes. */
  readonly crds: readonly Fields[];
  /** The name in Chart.yaml. */
  readonly chartName: string;
  /** Why the cluster may get other objects, for example because the chart uses `lookup`. */
  readonly doubts: readonly string[];
  /** An input that only the cluster can read, such as an encrypted Secret, was left out. */
  readonly lacksValues: boolean;
}

export interface ChartFailure {
  /** Without secret values. */
  readonly failure: string;
  /** The chart rejects these values, so it fails in the cluster too. */
  readonly isRejected: boolean;
}

export interface Charts {
  /** Runs no program and downloads nothing. What it cannot resolve becomes a failure of `render`. */
  describe(use: ChartUse, files: SourceFiles): Promise<Release>;
  /** Releases with the same key are rendered once. */
  render(release: Release, isUpgrade?: boolean): Promise<RenderedChart | ChartFailure>;
  /** Paths of the values that are set in both releases or moved, and affect only the first. */
  findIgnoredValues(before: Release, after: Release, onLimit?: () => void): Promise<readonly string[]>;
}
