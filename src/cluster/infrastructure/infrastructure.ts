import type { Socket } from "node:net";
import type { LabControl } from "../../lab/daemon/control-client.ts";
import type { SelectProvider } from "../../clients/machines/provider.ts";
import type { Secret } from "../../support/secret.ts";
import type { Castle, Site } from "../../spec/castle.ts";
import type { Endpoint } from "../../clients/talos/client.ts";
import type { NodeEnvironment } from "../../clients/talos/node-environment.ts";
import { withScheme } from "../../clients/git/address.ts";

/** The endpoints that the platform needs, as seen from the cluster and from this machine. */
export interface PlatformEndpoints {
  /** Addresses of the GitOps repository for Flux and for castle. */
  readonly repository: {
    readonly inside: string;
    readonly outside: string;
    /** PEM of the server's certificate authority, if it is not a public one. */
    readonly authority?: string;
  };
  /** Credentials for a lab's own repository; undefined: the secret store has them. */
  readonly login?: { readonly username: string; readonly token: Secret };
  /** The lab's registry for castle's own images; undefined: there is none. */
  readonly registry?: Endpoint;
  /** Replaces the certificate authority in the spec. */
  readonly acme?: {
    readonly directory: string;
    /** PEM of the authority that signed the directory's own certificate. */
    readonly certificate: string;
    /** PEM of its root certificates. */
    readonly roots: string;
    /** ADDRESS:PORT of a name server that accepts updates, for DNS-01 challenges. */
    readonly nameServer: string;
    /** Adds the roots of an earlier authority. @returns PEM of all roots */
    readonly addRoots: (roots: string) => Promise<string>;
  };
}

/** What a cluster runs on: the providers of its machines, its network, and the services there. */
export interface Infrastructure {
  readonly provider: SelectProvider;
  /** The lab's daemon, for operations that the Proxmox API lacks; undefined on Proxmox. */
  readonly lab?: LabControl;
  /** What the nodes' configurations need to know about it. */
  readonly nodes: NodeEnvironment;
  /** The endpoint on this machine for an address and port in the cluster's network. */
  reach(address: string, port: number): Promise<Endpoint>;
  /**
   * Opens a TCP connection on the cluster's network.
   * @throws Error whose message says why the connection failed
   */
  dial(address: string, port: number, signal: AbortSignal): Promise<Socket>;
  /**
   * The MAC addresses that answer ARP for each address, in upper case. Addresses with an unknown holder are left out.
   * Undefined if this machine is not on the cluster's network.
   */
  holders(
    addresses: readonly string[],
    signal: AbortSignal,
  ): Promise<ReadonlyMap<string, readonly string[]> | undefined>;
  /**
   * If several hosts respond for one address, `holders` reports only one, because the kernel's table has one entry for
   * each address.
   */
  readonly oneHolder?: true;
  /** PEM of the roots that a visitor of the cluster's sites has to trust besides the public ones; undefined: none. */
  readonly roots?: string;
  /**
   * Endpoints of the Kubernetes API, the preferred one first: the VIP, then every control plane. In a lab they are
   * forwarded ports, and the first one falls back to a control plane if the VIP does not accept connections.
   */
  api(): Promise<readonly [Endpoint, ...Endpoint[]]>;
  /** How `occupant` probes, for messages, because it cannot see every host. */
  readonly probes: string;
  /**
   * Describes the host that responds at an address of the cluster's network, for messages ("BC:24:11:…"); undefined:
   * none.
   */
  occupant(address: string): Promise<string | undefined>;
  /** Adds records to the network's name server; undefined if castle does not run it, and the user has to add them. */
  readonly announce?: (names: Readonly<Record<string, string>>) => Promise<void>;
  /** The platform's endpoints, for a cluster with gitops. A lab starts them on demand. */
  platform(): Promise<PlatformEndpoints>;
  /**
   * The address of each site for a browser on this machine, in the given order.
   * @param ingress the ingress address in the cluster's network
   */
  siteUrls(sites: readonly Site[], ingress: string | undefined): Promise<readonly string[]>;
  /** The same infrastructure for an edited spec, with other addresses or another number of nodes. */
  of(castle: Castle): Infrastructure;
  /** Gives a lab the disk images and installers of its virtual machines. Proxmox hosts download them from the factory. */
  readonly provideImages?: () => Promise<void>;
  /** Gives a lab the image of the pods that copy volumes. Other nodes pull it from its registry. */
  readonly provideMoverImage?: () => Promise<void>;
}

/**
 * The URL under which pods reach a server, such as S3, that this machine reaches under `endpoint`.
 * @throws CastleError lab/unreachable-endpoint
 */
export async function reachFromPods({ lab }: Pick<Infrastructure, "lab">, endpoint: string): Promise<string> {
  return lab === undefined ? endpoint : (await lab.call("relay", { endpoint })).endpoint;
}

/** The GitOps repository in the spec, on the user's own server. */
export function repositoryFromSpec(gitops: Castle["gitops"]): PlatformEndpoints["repository"] {
  const { repository = "", ca } = gitops ?? {};
  return {
    inside: withScheme(repository),
    outside: repository,
    ...(ca === undefined ? {} : { authority: ca }),
  };
}
