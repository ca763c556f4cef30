import type { Socket } from "node:net";
import type { Castle, CastleNode } from "../../../spec/castle.ts";
import type { Secret } from "../../../support/secret.ts";
import type { TalosClient } from "../../../clients/talos/client.ts";
import type { Credentials } from "../../../clients/talos/talosconfig.ts";
import type { GitExamination, StoreExamination } from "../examination.ts";

/** Access to the cluster's network from this machine. */
export interface LanAccess {
  /** @throws Error whose message says why the connection failed */
  dial(address: string, port: number, signal: AbortSignal): Promise<Socket>;
  /** The MAC addresses that reply to ARP; undefined if this machine is not on that network. */
  holders(
    addresses: readonly string[],
    signal: AbortSignal,
  ): Promise<ReadonlyMap<string, readonly string[]> | undefined>;
  /** `holders` returns only one of several machines that answer for an address. */
  readonly oneHolder?: true;
  /** The timeout per probe, in milliseconds. */
  readonly timeout: number;
  /** Additional trusted CAs, in PEM. */
  readonly roots?: string;
  /** False if browsers do not trust the sites' CA, as with Let's Encrypt staging. */
  readonly verified: boolean;
}

/** The clients for an examination, and their settings. */
export interface Probes {
  readonly castle: Castle;
  readonly at: Date;
  /** Undefined without Talos credentials. */
  readonly talos:
    | { readonly credentials: Credentials; client(node: CastleNode): Promise<TalosClient> }
    | undefined;
  /** A kubeconfig that works from here. */
  readonly kubeconfig: Secret | undefined;
  readonly lan: LanAccess;
  /**
   * Undefined without `gitops`.
   * @throws CastleError
   */
  readonly git: ((signal: AbortSignal) => Promise<GitExamination>) | undefined;
  /** @throws CastleError */
  readonly store: (signal: AbortSignal) => Promise<StoreExamination>;
  /** For the doctor: also reads sockets, neighbor tables, logs and the secret store, with longer timeouts. */
  readonly thorough: boolean;
  /** Skips application load balancers, which take seconds to time out. */
  readonly onlyIngress?: boolean | undefined;
  readonly signal: AbortSignal;
}
