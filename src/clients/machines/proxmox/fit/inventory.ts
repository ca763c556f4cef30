import pMap from "p-map";
import { CastleError } from "../../../../support/errors/castle-error.ts";
import { addressPattern } from "../../../../spec/address.ts";
import type { Guest, ProxmoxClient } from "../proxmox-client.ts";
import {
  ClusterStatusResponse,
  type InterfaceResponse,
  InterfacesResponse,
  NodesResponse,
  OptionsResponse,
  type StorageResponse,
} from "../proxmox-responses.ts";

const PARALLEL_CALLS = 6;
/** Name servers that answer only on the host itself: loopback, and Tailscale's. */
const LOCAL_RESOLVER = /^(127\.|100\.100\.100\.100$)/;

export interface ProxmoxHost {
  readonly name: string;
  /** Infinity if the token may not read it; likewise `freeBytes`. */
  readonly cores: number;
  /** Memory that is not in use. */
  readonly freeBytes: number;
  /** Only those that are enabled and active. */
  readonly storages: readonly StorageResponse[];
  readonly bridges: readonly string[];
  readonly interfaces: readonly InterfaceResponse[];
  readonly dns: readonly string[];
}

export interface Inventory {
  /** The hosts that answer, sorted by name. */
  readonly hosts: readonly ProxmoxHost[];
  /** The other hosts, each with the reason. */
  readonly unavailable: ReadonlyMap<string, string>;
  readonly guests: readonly Guest[];
  /** The addresses of hosts, and the static addresses of guests. */
  readonly addresses: readonly string[];
}

/** Reads what a Proxmox cluster has, and changes nothing. @throws CastleError infra/… */
export async function readInventory(client: ProxmoxClient, signal: AbortSignal): Promise<Inventory> {
  const listed = await client.get("nodes", NodesResponse, signal);
  const hosts: ProxmoxHost[] = [];
  const unavailable = new Map<string, string>();
  await pMap(
    listed,
    async ({ node, status, maxcpu = Infinity, maxmem = Infinity, mem = 0 }) => {
      try {
        if (status === "offline") unavailable.set(node, "it is offline");
        else
          hosts.push({
            name: node,
            cores: maxcpu,
            freeBytes: maxmem - mem,
            ...(await readHost(client, node, signal)),
          });
      } catch (error) {
        if (!(error instanceof CastleError)) throw error;
        unavailable.set(node, error.message);
      }
    },
    { concurrency: PARALLEL_CALLS },
  );
  const guests = await client.guests(signal);
  const reachable = guests.filter(({ host }) => hosts.some(({ name }) => name === host));
  const ofGuests = await pMap(reachable, (guest) => readAddresses(client, guest, signal), {
    concurrency: PARALLEL_CALLS,
  });
  // This list also has the addresses of hosts that are offline.
  const members = await client.get("cluster/status", ClusterStatusResponse, signal).catch(ignoreRefusal);
  return {
    hosts: hosts.toSorted((one, other) => one.name.localeCompare(other.name)),
    unavailable,
    guests,
    addresses: [
      ...hosts.flatMap(({ interfaces }) => interfaces.flatMap(({ cidr }) => cidr?.split("/", 1) ?? [])),
      ...hosts.flatMap(({ dns }) => dns),
      ...(members ?? []).flatMap(({ ip }) => ip ?? []),
      ...ofGuests.flat(),
    ],
  };
}

async function readHost(client: ProxmoxClient, host: string, signal: AbortSignal) {
  const [storages, bridges, interfaces, resolver] = await Promise.all([
    client.storages(host, signal),
    client.bridges(host, signal).then((found) => found.map(({ iface }) => iface)),
    client.get(`nodes/${host}/network`, InterfacesResponse, signal),
    client.get(`nodes/${host}/dns`, OptionsResponse, signal).catch(ignoreRefusal),
  ]);
  const dns = new Set(["dns1", "dns2", "dns3"].map((key) => String(resolver?.[key])));
  return {
    storages: storages.filter(({ active, enabled }) => active !== false && enabled !== false),
    bridges,
    interfaces,
    dns: [...dns].filter((address) => addressPattern.test(address) && !LOCAL_RESOLVER.test(address)),
  };
}

async function readAddresses(client: ProxmoxClient, { host, kind, vmid }: Guest, signal: AbortSignal) {
  const path = `nodes/${host}/${kind === "container" ? "lxc" : "qemu"}/${vmid}/config`;
  const options = await client.get(path, OptionsResponse, signal).catch(ignoreRefusal);
  return Object.entries(options ?? {})
    .filter(([key]) => /^(ipconfig|net)\d+$/.test(key))
    .flatMap(([, value]) => /\bip=([\d.]+)/.exec(String(value))?.[1] ?? []);
}

/** For optional facts: the token may lack the privilege, or a guest may just have been deleted. */
function ignoreRefusal(error: unknown): undefined {
  if (error instanceof CastleError && error.details["status"] !== undefined) return undefined;
  throw error;
}
