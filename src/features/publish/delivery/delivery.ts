import type { ImagePlace } from "../../../clients/git/edit/image-place.ts";
import type { Repository } from "../../../clients/git/repository.ts";
import type { ImageName } from "../../../clients/registry/image-name.ts";
import type { RegistryClient } from "../../../clients/registry/registry-client.ts";
import type { Report } from "../../../support/journal/step.ts";
import type { KubernetesApi } from "../../../clients/kubernetes/api.ts";
import type { PullAccess } from "./pull-access.ts";
import type { SiteEndpoint } from "./site-endpoint.ts";

/**
 * Whether the first commit is an ancestor of the other, or the same. "unknown": the site's repository lacks one of
 * them.
 */
export type Ancestry = (one: string, other: string) => Promise<"ancestor" | "other" | "unknown">;

export interface DeliverySite {
  readonly name: string;
  readonly host: string;
  /** As in the spec and the manifests, without tag. */
  readonly image: string;
}

/** The manifests' repository, and the part of it that concerns this site. */
interface DeliveryManifests {
  readonly repository: Repository;
  /** Folder without slashes at its ends; undefined: the whole repository. */
  readonly folder?: string;
  /** The parts of that folder that deploy the site; undefined: all. Other files may use its image too. */
  readonly siteFolders?: readonly string[];
  /** Whether an image is castle's placeholder page, which the first release replaces. */
  readonly isPlaceholder?: (place: ImagePlace) => boolean;
}

export interface DeliveryCluster {
  readonly api: KubernetesApi;
  /** The GitRepository that follows the manifests; by default castle finds it by URL and branch. */
  readonly source?: { readonly namespace: string; readonly name: string };
}

/** Everything that a packed release needs on its way to visitors. */
export interface Delivery {
  readonly site: DeliverySite;
  readonly image: ImageName;
  readonly registry: RegistryClient;
  /** Undefined for the cluster's own registry, which is public. */
  readonly pull: PullAccess | undefined;
  readonly manifests: DeliveryManifests;
  /** Undefined without a kubeconfig: the publication ends with the commit. */
  readonly cluster: DeliveryCluster | undefined;
  /** The site's URLs; the first one that answers counts. Empty if none is reachable from here. */
  readonly endpoints: readonly SiteEndpoint[];
  readonly ancestry: Ancestry;
  readonly report: Report;
  readonly now: () => Date;
  /** Milliseconds that the rollout may take. */
  readonly timeout: number;
  readonly signal: AbortSignal;
}

/** Identifies a release. */
export interface ReleaseName {
  /** Commit of the site: forty digits, or as many as are known. */
  readonly commit: string;
  /** Empty for another pipeline's image that had none. */
  readonly tag: string;
  readonly digest: string;
}
