import type { CallSettings, TalosClient } from "./client.ts";
import { readNodeFile } from "./files.ts";

/** The MAC address that a node has cached for an IP address, and uses for a while without another ARP request. */
export interface NeighborEntry {
  readonly address: string;
  /** Upper case. */
  readonly mac: string;
  /** Written by hand: it never expires. */
  readonly permanent: boolean;
}

const COMPLETE = 0x2;
const PERMANENT = 0x4;

/** The kernel's table of IPv4 neighbors, without unresolved entries. @throws CastleError talos/… */
export async function readNeighborTable(
  client: TalosClient,
  settings: CallSettings = {},
): Promise<readonly NeighborEntry[]> {
  return parseNeighborTable(await readNodeFile(client, NEIGHBOR_TABLE_PATH, settings));
}

/** Where Linux shows the table. */
export const NEIGHBOR_TABLE_PATH = "/proc/net/arp";

/** @param table as the kernel shows it: a headline, then address, kind, flags, MAC */
export function parseNeighborTable(table: string): readonly NeighborEntry[] {
  return table
    .split("\n")
    .slice(1)
    .flatMap((line): NeighborEntry[] => {
      const [address, , flags, mac] = line.trim().split(/\s+/);
      if (address === undefined || mac === undefined || (Number(flags) & COMPLETE) === 0) return [];
      return [{ address, mac: mac.toUpperCase(), permanent: (Number(flags) & PERMANENT) !== 0 }];
    });
}
