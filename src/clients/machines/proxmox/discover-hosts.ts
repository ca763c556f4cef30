import { isIP } from "node:net";
import { ignoreFailure } from "../../../support/errors/failure.ts";
import { parseEndpoint } from "./failover.ts";
import { type EndpointAccess, readKnownHosts, saveKnownHosts } from "./known-hosts.ts";
import type { KnownHost } from "../../../formats/home/known-hosts.ts";
import type { ProxmoxClient } from "./proxmox-client.ts";
import { ClusterStatusResponse, InterfacesResponse, NodesResponse } from "./proxmox-responses.ts";

const API_PORT = 8006;

/** Records the addresses and certificates of all hosts, for the time when the endpoint does not respond. */
export async function discoverHosts(
  client: ProxmoxClient,
  access: EndpointAccess,
  signal: AbortSignal,
): Promise<void> {
  if (access.hostsFile === undefined) return;
  const members = await client.get("nodes", NodesResponse, signal);
  if (members.length < 2) return saveKnownHosts(access, []);
  const online = members.filter(({ status }) => status !== "offline").map(({ node }) => node);
  if (client.hasFailedOver || online.length < 2) return;
  const [before, addresses] = await Promise.all([
    readKnownHosts(access),
    readAddresses(client, online, signal),
  ]);
  const endpoint = parseEndpoint(access.endpoint);
  const count = (address: string) => [...addresses.values()].filter((one) => one === address).length;
  // The port of a reverse proxy or a tunnel says nothing about the hosts.
  const port = count(endpoint.address) > 0 && endpoint.port !== 443 ? endpoint.port : API_PORT;
  const hosts = members.flatMap(({ node: name, ssl_fingerprint: fingerprint }): readonly KnownHost[] => {
    const address = addresses.get(name) ?? before.find((host) => host.name === name)?.address ?? "";
    // An address that several hosts have identifies none of them.
    if (fingerprint === undefined || isIP(address) === 0 || count(address) > 1) return [];
    return address === endpoint.address && port === endpoint.port
      ? []
      : [{ name, address, port, fingerprint }];
  });
  await saveKnownHosts(
    access,
    hosts.toSorted((one, other) => one.name.localeCompare(other.name)),
  );
}

/** The cluster's status needs Sys.Audit on `/`. Any token may list a host's interfaces, except bridges that it cannot use. */
async function readAddresses(
  client: ProxmoxClient,
  hosts: readonly string[],
  signal: AbortSignal,
): Promise<ReadonlyMap<string | undefined, string | undefined>> {
  const status = await client.get("cluster/status", ClusterStatusResponse, signal).catch(ignoreFailure);
  if (status !== undefined)
    return new Map(status.filter(({ ip }) => ip !== undefined).map(({ name, ip }) => [name, ip]));
  const entries = hosts.map(async (host) => {
    const links = await client.get(`nodes/${host}/network`, InterfacesResponse, signal);
    const link =
      links.find(({ gateway }) => gateway !== undefined) ?? links.find(({ cidr }) => cidr !== undefined);
    return [host, link?.cidr?.split("/")[0]] as const;
  });
  return new Map(await Promise.all(entries));
}
