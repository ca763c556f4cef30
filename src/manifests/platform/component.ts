import type { ImageRecipe } from "../../clients/registry/recipe.ts";
import type { Castle } from "../../spec/castle.ts";
import type { Manifest } from "./manifest.ts";
import type { PlatformContext } from "./platform-context.ts";
import type { SourceObjects } from "./sources.ts";

/** Each of these has its own set of parts, so a lab without the component does not need its images. */
export const ADD_ONS = ["monitoring", "castle-metrics"] as const;

/** Names the folder, the Flux Kustomization and the folder of the user's overrides. */
export type ComponentName =
  | "flux-system"
  | "castle-helm"
  | "castle-flux-extras"
  | "castle-cilium"
  | "metallb"
  | "traefik-crds"
  | "traefik"
  | "cert-manager-crds"
  | "cert-manager"
  | "sites"
  | "castle-apps"
  | (typeof ADD_ONS)[number];

export type PlatformSpec = Pick<Castle, "gitops" | "loadBalancer" | "ingress" | "sites" | "monitoring"> & {
  readonly network?: Pick<Castle["network"], "cni">;
};

/** Everything that castle knows about a component. The manifests and the catalogue of parts are derived from it. */
export interface Descriptor<Images = unknown> {
  isEnabled(castle: PlatformSpec): boolean;
  /** Flux applies these first, if they are enabled. "earlier": all components that are listed before this one. */
  readonly dependsOn: readonly ComponentName[] | "earlier";
  /** A component is healthy when all its workloads are, except these. */
  readonly optionalWorkloads?: readonly string[];
  readonly images: Images & Readonly<Record<string, Image>>;
  /** Upstream's YAML, which `render` gets as `sources`. */
  readonly manifests?: ModuleFiles;
  /** The same from a release file, which is downloaded only if the component is enabled. */
  readonly releaseManifests?: Omit<PinnedPart, "group"> & Readonly<Record<"url" | "checksums", string>>;
  /** Parts that only tests use. */
  readonly testParts?: readonly (Program | ModuleFiles)[];
  render(input: RenderInput<Images>): ComponentFiles;
}

export interface RenderInput<Images = unknown> {
  readonly castle: Castle;
  readonly sources: SourceObjects;
  readonly images: References<Images>;
  readonly context: PlatformContext;
}

/** The name and tag of each image. */
export type References<Images> = Readonly<Record<keyof Images, string>>;

export interface ComponentFiles {
  /** File name → its objects, in reading order. */
  readonly files: Readonly<Record<string, readonly Manifest[]>>;
  /** Path → text of files that kustomization.yaml does not list. */
  readonly extraFiles?: Readonly<Record<string, string>>;
}

/** One rendered folder of the GitOps repository. */
export interface Component extends ComponentFiles, Pick<Descriptor, "optionalWorkloads"> {
  readonly name: string;
  readonly dependsOn: readonly ComponentName[];
}

/** An image whose repository starts with this is castle's own, and comes from the registry that the spec names. */
export const OWN_REGISTRY = "castle.local/";

export interface Image {
  readonly repository: string;
  readonly tag: string;
  /** How to build it, with the official image's paths, entry point and user. Undefined: it is not a part. */
  readonly lab: LabImage | undefined;
}

interface LabImage extends Omit<ImageRecipe, "name" | "repository" | "tags" | "base" | "programs" | "own"> {
  /** Of the part; by default image-PROGRAM. */
  readonly name?: string;
  readonly program: Program;
  readonly path: string;
}

interface PinnedPart {
  readonly name: string;
  readonly version: string;
  readonly purpose: string;
  /** The folder in `parts/` with the go.mod that pins it. */
  readonly group: string;
}

export interface Program extends PinnedPart {
  readonly package: string;
  readonly ldflags?: string;
  /** Processor seconds of its build after the parts before it, for the progress display. */
  readonly seconds: number;
}

export interface ModuleFiles extends PinnedPart {
  readonly folders: readonly {
    readonly module: string;
    readonly root: string;
    /** Path in the part and path below the root. */
    readonly files: readonly (readonly [string, string])[];
  }[];
}
