import type { Socket } from "node:net";
import type { Castle, CastleNode } from "../../spec/castle.ts";
import type { Secret } from "../../support/secret.ts";
import type { TalosClient } from "../../talos/client.ts";
import type { Credentials } from "../../talos/talosconfig.ts";
import type { GitExamination, StoreExamination } from "../examination.ts";

/** The castle's network, as it is reached from here. */
export interface LanAccess {
  /** @throws Error whose message says why the connection failed */
  dial(address: string, port: number, signal: AbortSignal): Promise<Socket>;
  /** All MAC addresses that answer ARP; undefined: this machine is not on that network. */
  holders(
    addresses: readonly string[],
    signal: AbortSignal,
  ): Promise<ReadonlyMap<string, readonly string[]> | undefined>;
  /** `holders` returns only one of several machines that answer for an address. */
  readonly oneHolder?: true;
  /** Milliseconds that one question on it may take. */
  readonly timeout: number;
  /** PEM of the authorities that a visitor trusts besides the public ones. */
  readonly roots?: string;
  /** False: the sites' authority is one that no browser trusts, such as Let's Encrypt's staging. */
  readonly verified: boolean;
}

/** The clients for an examination, and their settings. */
export interface Probes {
  readonly castle: Castle;
  readonly at: Date;
  /** Undefined: there are no credentials for the machine API. */
  readonly talos:
    | { readonly credentials: Credentials; client(node: CastleNode): Promise<TalosClient> }
    | undefined;
  /** A kubeconfig that works from here. */
  readonly kubeconfig: Secret | undefined;
  readonly lan: LanAccess;
  /** Undefined: the castle has no gitops. @throws CastleError */
  readonly git: ((signal: AbortSignal) => Promise<GitExamination>) | undefined;
  /** @throws CastleError */
  readonly store: (signal: AbortSignal) => Promise<StoreExamination>;
  /** Also what only a diagnosis needs: sockets, neighbor tables, logs, the secret store; and longer timeouts. */
  readonly thorough: boolean;
  /** Leaves out the applications' load balancers: one that does not answer takes seconds. */
  readonly onlyIngress?: boolean | undefined;
  readonly signal: AbortSignal;
}
