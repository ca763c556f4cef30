/** What the platform needs besides the spec: where this cluster's repository, images and CA are. */
export interface PlatformContext {
  readonly repository: {
    /** As the nodes reach it; http, https or ssh. */
    readonly url: string;
    /** The Secret in flux-system with the credentials, in the keys that the Flux GitRepository reads. */
    readonly secret?: string;
  };
  /** Flux controllers that the user installed: name → NAMESPACE/NAME of the Deployment. */
  readonly keptControllers?: Readonly<Record<string, string | undefined>>;
  /** Set if Flux itself is the user's. */
  readonly keptFlux?: KeptFlux | undefined;
  /** Site's name → image with tag or digest; a site that is not in it shows the placeholder. */
  readonly siteImages?: Readonly<Record<string, string>>;
  /** Replaces the ACME directory in castle.yaml. */
  readonly acme?: {
    /** Address of the ACME directory. */
    readonly directory: string;
    /** PEM: the authority that signed the directory's own certificate, if it is not a public one. */
    readonly caBundle?: string;
    /** ADDRESS:PORT of a DNS server that accepts updates, which replaces the configured DNS provider. */
    readonly nameServer?: string;
  };
}

/** A Flux that the user's tree, an operator or another tool installs. castle only adds its own sources and Kustomizations. */
export interface KeptFlux {
  /** The entries of `gitops.apps` that the user's own Kustomizations apply. */
  readonly trees: readonly string[];
  /** The folder from which Flux starts them in a new cluster. */
  readonly root?: string | undefined;
}
