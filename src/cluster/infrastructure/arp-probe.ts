import { readFile } from "node:fs/promises";
import { connect } from "node:net";
import { networkInterfaces } from "node:os";
import { parseAddress, parseCidr } from "../../spec/address.ts";
import { API_PORT } from "../../spec/control-planes.ts";
import {
  NEIGHBOR_TABLE_PATH,
  type NeighborEntry,
  parseNeighborTable,
} from "../../clients/talos/neighbors.ts";
import { APID_PORT } from "./client-config.ts";

/** Ports that a Talos node, a Kubernetes API, a hypervisor, a router or a common host listens on. */
const PROBED_PORTS = [APID_PORT, API_PORT, 22, 80, 443, 8006] as const;
/** Milliseconds for a host on the same network to respond. */
const PROBE_TIMEOUT_MS = 700;

/** A network card of this machine. */
export interface NetworkCard {
  /** Its address with the prefix length. */
  readonly cidr: string;
  readonly mac: string;
}

/** The result of trying to connect to an address. */
export interface ProbeResult {
  readonly address: string;
  /** The port that accepted or refused the connection: either way there is a host. Undefined: no port responded. */
  readonly port: number | undefined;
  /** The kernel's ARP table before and after; undefined: this system does not show it. */
  readonly before: readonly NeighborEntry[] | undefined;
  readonly after: readonly NeighborEntry[] | undefined;
}

/**
 * Tries to connect to each address, so that the kernel resolves it by ARP. Sending ARP frames needs root, but every
 * user can read the kernel's table.
 */
export async function probeAddresses(addresses: readonly string[]): Promise<readonly ProbeResult[]> {
  const before = await readNeighbourTable();
  const ports = await Promise.all(addresses.map(findAnsweringPort));
  const after = await readNeighbourTable();
  return addresses.map((address, index) => ({ address, port: ports[index], before, after }));
}

/** The local network interfaces that use ARP. */
export function listNetworkCards(): readonly NetworkCard[] {
  return Object.values(networkInterfaces()).flatMap((card = []) =>
    card.flatMap(({ cidr, family, internal, mac }) =>
      cidr === null || family !== "IPv4" || internal || /^[0:]+$/.test(mac)
        ? []
        : [{ cidr, mac: mac.toUpperCase() }],
    ),
  );
}

/** Whether one of the cards is on the network of that address. */
export function isOnLocalNetwork(cards: readonly NetworkCard[], address: string): boolean {
  const number = parseAddress(address) ?? -1;
  return cards.some(({ cidr }) => {
    const network = parseCidr(cidr);
    return network !== undefined && network.base <= number && number <= network.last;
  });
}

/**
 * The MAC address of the host that has an address, or none; undefined: unknown. An entry that existed before, without a
 * response now, may belong to a former host.
 */
export function findHolder(
  cards: readonly NetworkCard[],
  { address, port, before, after }: ProbeResult,
): readonly string[] | undefined {
  if (before === undefined || after === undefined || !isOnLocalNetwork(cards, address)) return undefined;
  const own = cards.find(({ cidr }) => cidr.startsWith(`${address}/`));
  if (own !== undefined) return [own.mac];
  const entry = after.find((one) => one.address === address);
  if (entry === undefined) return port === undefined ? [] : undefined;
  const wasKnown = before.some((one) => one.address === address);
  return port === undefined && wasKnown ? undefined : [entry.mac];
}

async function readNeighbourTable(): Promise<readonly NeighborEntry[] | undefined> {
  const table = await readFile(NEIGHBOR_TABLE_PATH, "utf8").catch(() => undefined);
  return table === undefined ? undefined : parseNeighborTable(table);
}

async function findAnsweringPort(address: string): Promise<number | undefined> {
  const answers = await Promise.all(PROBED_PORTS.map((port) => respondsOn(address, port)));
  return PROBED_PORTS.find((_, index) => answers[index]);
}

function respondsOn(host: string, port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect({ host, port, timeout: PROBE_TIMEOUT_MS });
    const settle = (answer: boolean) => {
      socket.destroy();
      resolve(answer);
    };
    socket.once("connect", () => settle(true));
    socket.once("timeout", () => settle(false));
    socket.once("error", (error: NodeJS.ErrnoException) => settle(error.code === "ECONNREFUSED"));
  });
}
