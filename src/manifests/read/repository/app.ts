import type { ChartUse } from "../charts/release.ts";
import type { UnseenObjects } from "../objects/input.ts";
import type { BuildProblem } from "./build.ts";
import type { Overlay } from "./kustomization.ts";
import type { BuiltObject, Fields } from "./objects.ts";

/** Deploys a folder of a repository to a cluster: a Flux Kustomization or an Argo CD Application. */
export interface App {
  /** For example Flux Kustomization flux-system/apps. */
  readonly name: string;
  /** FILE:LINE */
  readonly place: string;
  readonly origin: BuiltObject;
  /** The repository that contains the path: the name of a Flux source, or a URL. */
  readonly source: string;
  readonly path: string;
  /** The field of `origin` that holds the path. */
  readonly pathField: readonly (string | number)[];
  /** For Argo CD: selects the files of a folder that has no kustomization. */
  readonly includes?: (path: string) => boolean;
  /** For Argo CD: the source is a chart. `unseen` describes it as long as it is not rendered. */
  readonly chart?: { readonly use: ChartUse; readonly unseen: UnseenObjects } | undefined;
  /** The Kustomization or Application, if `origin` only generates it. */
  readonly generated?: Fields | undefined;
  /** Why it cannot be applied, whatever its folder contains. */
  readonly problem?: BuildProblem | undefined;
  readonly suspended?: boolean;
  /** An Argo CD plugin may change the files before they are built. */
  readonly hasPlugin?: boolean;
  /** Undefined for the cluster that the app itself is in. */
  readonly cluster?: string | undefined;
  readonly overlay: Overlay;
  /** Changes the objects after the build. */
  readonly finish?: (objects: readonly BuiltObject[]) => void;
}

export interface Apps {
  readonly apps: readonly App[];
  /** Plugins, and what only a running Argo CD knows. */
  readonly unseen: readonly UnseenObjects[];
}
