import type { Castle, CastleNode } from "./castle.ts";

/** Where every control plane, and so the VIP, serves the Kubernetes API. */
export const API_PORT = 6443;

/** The nodes that carry etcd and the Kubernetes API, in the cluster's order. */
export function controlPlanes({ nodes }: Pick<Castle, "nodes">): readonly CastleNode[] {
  return nodes.filter(({ role }) => role === "controlplane");
}

/** The address of the Kubernetes API: the VIP or, without one, the first control plane's. */
export function apiAddress(castle: Pick<Castle, "network" | "nodes">): string {
  const address = castle.network.vip ?? controlPlanes(castle)[0]?.address;
  if (address === undefined) throw new Error("the cluster has no control plane");
  return address;
}

/** The URL of the API in machine configurations and in tokens. */
export function apiEndpoint(castle: Pick<Castle, "network" | "nodes">): string {
  return castle.network.endpoint ?? `https://${apiAddress(castle)}:${API_PORT}`;
}

/** Every address at which the API answers, the VIP first. */
export function listApiAddresses(castle: Pick<Castle, "network" | "nodes">): readonly string[] {
  return [...new Set([apiAddress(castle), ...controlPlanes(castle).map(({ address }) => address)])];
}

/** For messages: "the VIP 192.168.1.210", or only the address. */
export function describeApiAddress(castle: Pick<Castle, "network" | "nodes">): string {
  return `${castle.network.vip === undefined ? "" : "the VIP "}${apiAddress(castle)}`;
}
