import type { RegistryClient } from "../../clients/registry/registry-client.ts";
import type { Secret } from "../../support/secret.ts";
import type { RestoringRun } from "../infrastructure/restoring-run.ts";

/** A run that installs the pod network and the platform, with what it needs from this machine. */
export interface PlatformRun extends RestoringRun {
  /** For a pod network that Helm installs. */
  readonly charts?: ChartSources;
  /** Only if the spec has gitops and the run may change the cluster. */
  readonly platform?: PlatformInputs | undefined;
  /** Only if the spec names a registry for them and the run may change the cluster. */
  readonly ownImages?: OwnImages | undefined;
  /** Undefined: all of castle's own images are available. */
  readonly imageSources?: ImageSources | undefined;
}

interface ChartSources {
  /** The spec's folder, against which local chart paths are resolved. */
  readonly folder: string;
  readonly insecureRegistries: readonly string[];
  /** These return a path, and download what is missing. */
  readonly findHelm: () => Promise<string>;
  readonly findCilium: () => Promise<string>;
}

/** Images that castle builds itself, and the spec's registry from which the nodes pull them. */
export interface OwnImages {
  readonly registry: RegistryClient;
  /** The folder of each image's OCI layout, by the image's full name: `registry.lan/example/exporter:v1`. */
  readonly layouts: ReadonlyMap<string, string>;
}

/** Where the images that are compiled with Go can come from. */
export interface ImageSources {
  /** Whether this machine has the part, or is building it. */
  readonly hasPart: (name: string) => Promise<boolean>;
  /** The registry that the nodes pull them from. */
  readonly openRegistry: () => Promise<Pick<RegistryClient, "digest">>;
}

/** The inputs for the platform on this machine; put together by the command line. */
export interface PlatformInputs {
  /** Folders with the upstream projects' YAML, by the name of their part. */
  readonly manifests: Readonly<Record<string, string>>;
  /** The page for unpublished sites. */
  readonly placeholder: {
    /** Folders of the page, and of nginx's configuration if the base image lacks it. */
    readonly pages: string;
    readonly configuration?: string;
    /** Finds or pulls the base image. @returns its OCI layout */
    readonly provideBase: () => Promise<string>;
  };
  /** The environment for castle's own Git: PATH, HOME, proxies. */
  readonly environment: Readonly<Record<string, string | undefined>>;
  /** The webhook for alerts, if it comes from outside the spec. */
  readonly webhook?: Secret | undefined;
  /** For an HTTPS repository: USER:TOKEN or a token; undefined: the secret store's. */
  readonly gitToken?: Secret | undefined;
  /** The same for Flux, which only reads. */
  readonly gitReadToken?: Secret | undefined;
  /** Overwrite manual changes in castle's generated folder. */
  readonly overwrite: boolean;
}
