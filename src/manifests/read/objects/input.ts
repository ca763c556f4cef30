import type { Castle } from "../../../spec/castle.ts";
import type { ObjectKind, PodDetails } from "./cluster-objects.ts";
import type { LooseDocument, Manifest } from "./manifest.ts";

/** Objects that reach the cluster but are not in the files, such as those of a Helm chart or a remote base. */
export interface UnseenObjects {
  /** Undefined means any namespace. */
  readonly namespace?: string | undefined;
  /** For example "Helm chart grafana". */
  readonly source: string;
  /** Why a chart could not be rendered. */
  readonly reason?: string;
  /** It only provides the data of a ConfigMap or Secret. */
  readonly isGeneratorInput?: true;
  /** The chart's own objects are among the manifests, with the same `origin`. What its pods create is not. */
  readonly isRendered?: boolean;
  /** A rendered chart's values that come from Secrets. */
  readonly secrets?: readonly string[];
  /** FILE:LINE */
  readonly origin: string;
}

/** The objects and Helm values of a repository or a cluster. */
export interface ManifestInput {
  readonly manifests: readonly Manifest[];
  /** Other YAML documents, such as Helm values. */
  readonly others: readonly LooseDocument[];
  /** Use `findUnseenObjects`, which adds the charts that `manifests` refer to. */
  readonly unseen?: readonly UnseenObjects[];
  /** Objects of other apps in the repository. They may run in the same cluster, so they count as present. */
  readonly elsewhere?: readonly Manifest[];
  /** The Flux or Argo CD objects that the cluster starts from. They are not in `manifests` unless an app applies them. */
  readonly roots?: readonly Manifest[];
  /** Set when reading files. */
  readonly repository?: {
    /** False if the given path is a subfolder or a single file. */
    readonly isWhole: boolean;
    /** The text of all patches in the repository, including those outside the given path. */
    readonly listPatches: () => readonly string[];
    /** All YAML documents that are not Kubernetes objects. */
    readonly documents: readonly LooseDocument[];
  };
  /** The repository has apps, but none applies these objects. Their findings are never critical. */
  readonly isLeftOver?: boolean;
  /** When the objects were read from a cluster; undefined if they come from files. */
  readonly at?: Date;
  /** Kinds that the cluster did not return, with its reason. */
  readonly unread?: ReadonlyMap<ObjectKind, string>;
  readonly details?: PodDetails | undefined;
  /** The cluster's configuration, if castle manages it. */
  readonly castle?: Castle;
}
