export type Hypervisor = ProxmoxHypervisor | LabHypervisor | NoHypervisor;

/** All nodes are physical machines, so there are no hosts, datastores or bridges. */
interface NoHypervisor {
  readonly kind: "none";
  readonly hosts: readonly never[];
  readonly datastore: "";
  readonly imageDatastore: "";
  readonly bridge: "";
}

export interface ProxmoxHypervisor {
  readonly kind: "proxmox";
  /** https://host:8006, without a path. */
  readonly endpoint: string;
  readonly hosts: readonly string[];
  readonly datastore: string;
  /** Where the Talos image is downloaded to; its content types must include `import`. */
  readonly imageDatastore: string;
  readonly bridge: string;
  /** The resource pool of the machines and the lock. */
  readonly pool?: string | undefined;
  /** PEM of the authority that signed the endpoint's certificate; absent: the authorities that this machine trusts. */
  readonly ca?: string;
  readonly insecure: boolean;
}

export interface LabHypervisor {
  readonly kind: "lab";
  /** The lab's name: namespaces, cgroups and state are named after it. The cluster's name by default. */
  readonly lab: string;
  /** What the lab reaches through the host: everything public, only images, or nothing. Absent: true. */
  readonly internet?: boolean | "images";
  /** For a throwaway lab: the lab whose loaded images and upstreams it uses. */
  readonly twinOf?: string;
  readonly hosts: readonly string[];
  readonly datastore: string;
  readonly imageDatastore: string;
  readonly bridge: string;
}
