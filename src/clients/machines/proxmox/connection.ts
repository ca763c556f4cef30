import type { Secret } from "../../../support/secret.ts";
import type { ProxmoxHypervisor } from "../../../spec/hypervisor.ts";

/** The connection and placement settings for a Proxmox VE API, real or in a lab. */
export interface ProxmoxConnection
  extends Pick<ProxmoxHypervisor, "endpoint" | "hosts" | "datastore" | "imageDatastore" | "bridge"> {
  /** user@realm!id=secret */
  readonly token: Secret;
  readonly trust: EndpointTrust;
  /** The resource pool of the machines and the lock, to which the token may be limited. */
  readonly pool?: string | undefined;
  /** New machines get their tags after their creation. Those in a pool always do. */
  readonly defersTags?: boolean;
  /** Where the other hosts' APIs are recorded. Without it, only the endpoint is used. */
  readonly hostsFile?: string | undefined;
}

/** How the endpoint's certificate is verified. */
export type EndpointTrust =
  /** Against the system's CAs. */
  | { readonly kind: "system" }
  /** Against a PEM certificate of the endpoint or its CA. The Terraform provider supports this only on Linux. */
  | { readonly kind: "certificate"; readonly pem: string }
  /** Not checked at all. */
  | { readonly kind: "insecure" };
