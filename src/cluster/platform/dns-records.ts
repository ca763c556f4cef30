import { ingressAddress } from "../../manifests/platform/pool.ts";
import type { Castle } from "../../spec/castle.ts";
import type { Infrastructure } from "../infrastructure/infrastructure.ts";

/**
 * The DNS records for the nodes, plus those that point to the ingress: sites, Gateway hosts, and any other
 * NAME.CASTLE.lan.
 */
export function buildDnsRecords(castle: Castle): Readonly<Record<string, string>> {
  const ingress = castle.gitops === undefined ? undefined : ingressAddress(castle);
  const hosts = [
    ...(castle.sites ?? []).map(({ host }) => host),
    ...(castle.ingress?.hosts ?? []),
    `*.${castle.name}.lan`,
  ];
  return Object.fromEntries([
    ...castle.nodes.map(({ name, address }) => [name, address] as const),
    ...(ingress === undefined ? [] : hosts.map((host) => [host, ingress] as const)),
  ]);
}

export interface ChangedRecord {
  readonly host: string;
  /** The new address. */
  readonly address: string;
}

/** The sites' records that the user has to change because the ingress moves and castle does not run the name server. */
export function findChangedRecords(
  {
    castle,
    infrastructure,
  }: { readonly castle: Castle; readonly infrastructure: Pick<Infrastructure, "announce"> },
  edited: Castle,
): readonly ChangedRecord[] {
  const address = edited.gitops === undefined ? undefined : ingressAddress(edited);
  if (infrastructure.announce !== undefined || address === undefined || address === ingressAddress(castle))
    return [];
  return (edited.sites ?? []).map(({ host }) => ({ host, address }));
}
