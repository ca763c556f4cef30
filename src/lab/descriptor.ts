/**
 * What clients of a running lab need; written to the lab's state folder, mode 0600, because it holds the API token. All
 * addresses that start with 127.0.0.1 are on the machine's loopback, all others on the lab's LAN.
 */
export interface LabDescriptor {
  readonly name: string;
  readonly pid: number;
  /** The daemon's castle build, from `identifyProgram`. Daemons of the first release do not set it. */
  readonly program?: string | undefined;
  readonly api: {
    /** https://127.0.0.1:PORT, the Proxmox VE API. */
    readonly endpoint: string;
    /** user@realm!id=secret */
    readonly token: string;
    /** PEM of the certificate that the endpoint shows. */
    readonly certificate: string;
  };
  readonly hosts: readonly string[];
  readonly network: { readonly cidr: string; readonly gateway: string };
  readonly lan: {
    /** Network namespace of the LAN, as `ip netns` names it. */
    readonly namespace: string;
    /** http://GATEWAY:5000, as nodes reach it. */
    readonly registry: string;
    /** http://GATEWAY:3000, as nodes reach it. */
    readonly discovery: string;
    readonly dns: string;
    /** Unix socket of the agent inside the LAN; see `lan/dial.ts` for its protocol. */
    readonly socket: string;
    /** Undefined until it is started on demand. */
    readonly git?: LabGit | undefined;
    /** Undefined until it is started on demand. */
    readonly acme?: LabAcme | undefined;
  };
}

/** Repositories are at INSIDE/NAME.git and OUTSIDE/NAME.git, and are created by the first request for them. */
export interface LabGit {
  /** http://GATEWAY:3080, for what runs in the cluster. */
  readonly inside: string;
  /** http://127.0.0.1:PORT, for access from the host. */
  readonly outside: string;
  readonly username: string;
  readonly token: string;
  /** A separate login for the site repositories under sources/. */
  readonly author: { readonly username: string; readonly token: string };
}

export interface LabAcme {
  /** https://GATEWAY:14000/dir */
  readonly directory: string;
  /** The directory's TLS certificate in PEM, not the issuing CA. */
  readonly certificate: string;
  /**
   * The issuing roots in PEM, newest first. The server creates one on each start; certificates from earlier ones stay
   * valid.
   */
  readonly roots: string;
  /** Path of the server's log on this machine: one line "Added order" for each order. */
  readonly log: string;
}
