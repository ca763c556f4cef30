import type { Overlay } from "./kustomization.ts";
import type { BuiltObject } from "./objects.ts";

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
  readonly suspended?: boolean;
  /** An Argo CD plugin may change the files before they are built. */
  readonly hasPlugin?: boolean;
  /** Undefined for the cluster that the app itself is in. */
  readonly cluster?: string | undefined;
  readonly overlay: Overlay;
  /** Changes the objects after the build. */
  readonly finish?: (objects: readonly BuiltObject[]) => void;
}
