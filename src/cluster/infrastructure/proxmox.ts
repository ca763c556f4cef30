import {
  type ProxmoxConnection,
  selectProviders,
  type EndpointTrust,
} from "../../clients/machines/providers.ts";
import { API_PORT, listApiAddresses } from "../../spec/control-planes.ts";
import type { Castle } from "../../spec/castle.ts";
import type { Hypervisor, LabHypervisor, ProxmoxHypervisor } from "../../spec/hypervisor.ts";
import type { Secret } from "../../support/secret.ts";
import { dial } from "../../support/dial.ts";
import { connectFirst } from "../../support/connect-first.ts";
import type { Endpoint } from "../../clients/talos/client.ts";
import { PROXMOX_ENVIRONMENT } from "../../clients/talos/node-environment.ts";
import type { CastleHome } from "../../formats/home/paths.ts";
import { type Infrastructure, repositoryFromSpec } from "./infrastructure.ts";
import { findHolder, isOnLocalNetwork, probeAddresses, listNetworkCards } from "./arp-probe.ts";

/** Milliseconds for the first control plane to accept. */
const API_TIMEOUT_MS = 700;
/** Milliseconds after which the next control plane is tried in parallel. */
const ATTEMPT_DELAY_MS = 200;

/**
 * The infrastructure of a cluster on real Proxmox hosts or physical machines, in the network of this machine.
 * @param token is called only for requests to the hypervisor: commands that talk to the cluster alone need none
 * @param home records the APIs of the other hosts; without it, only the endpoint is used
 */
export function createProxmoxInfrastructure(
  castle: Castle,
  hypervisor: Exclude<Hypervisor, LabHypervisor>,
  token: () => Secret,
  home?: CastleHome,
): Infrastructure {
  return {
    provider: selectProviders(hypervisor.kind === "none" ? undefined : connectTo(hypervisor, token, home)),
    nodes: PROXMOX_ENVIRONMENT,
    reach: (host, port) => Promise.resolve({ host, port }),
    dial,
    oneHolder: true,
    holders: async (addresses) => {
      const cards = listNetworkCards();
      if (!isOnLocalNetwork(cards, castle.network.gateway)) return undefined;
      const results = await probeAddresses(addresses);
      return new Map(
        results.flatMap((result) => {
          const holders = findHolder(cards, result);
          return holders === undefined ? [] : [[result.address, holders] as const];
        }),
      );
    },
    api: () => sortByReachability(listApiAddresses(castle)),
    probes:
      "by TCP, and by ARP if this machine is on that network; an unresponsive host behind a router is not detected",
    occupant: async (address) => {
      const [result] = await probeAddresses([address]);
      if (result === undefined) return undefined;
      if (result.port !== undefined) return `a host that responds on port ${result.port}`;
      const [mac] = findHolder(listNetworkCards(), result) ?? [];
      return mac === undefined ? undefined : `a host that responds to ARP as ${mac}`;
    },
    platform: () => Promise.resolve({ repository: repositoryFromSpec(castle.gitops) }),
    siteUrls: (sites) => {
      const scheme = castle.ingress?.tls === undefined ? "http" : "https";
      return Promise.resolve(sites.map(({ host }) => `${scheme}://${host}/`));
    },
    of: (edited) => createProxmoxInfrastructure(edited, hypervisor, token, home),
  };
}

function connectTo(
  hypervisor: ProxmoxHypervisor,
  token: () => Secret,
  home: CastleHome | undefined,
): ProxmoxConnection {
  const { endpoint, hosts, datastore, imageDatastore, bridge, pool } = hypervisor;
  return {
    endpoint,
    get token() {
      return token();
    },
    trust: trustOf(hypervisor),
    hosts,
    datastore,
    imageDatastore,
    bridge,
    pool,
    hostsFile: home?.proxmoxHosts,
  };
}

function trustOf({ ca, insecure }: ProxmoxHypervisor): EndpointTrust {
  if (ca !== undefined) return { kind: "certificate", pem: ca };
  return insecure ? { kind: "insecure" } : { kind: "system" };
}

/** Puts a reachable endpoint first, preferably the VIP, because kubectl uses the first server. */
async function sortByReachability(hosts: readonly string[]): Promise<readonly [Endpoint, ...Endpoint[]]> {
  const connection = await connectFirst(hosts, (host, signal) => dial(host, API_PORT, signal), {
    attemptDelay: ATTEMPT_DELAY_MS,
    signal: AbortSignal.timeout(API_TIMEOUT_MS),
  }).catch(() => undefined);
  const first = connection?.remoteAddress ?? hosts[0] ?? "";
  connection?.destroy();
  const others = hosts.filter((host) => host !== first).map((host) => ({ host, port: API_PORT }));
  return [{ host: first, port: API_PORT }, ...others];
}
