import { readdir, rm, stat } from "node:fs/promises";
import { join } from "node:path";
import { z } from "zod";
import { CastleError } from "../../support/errors/castle-error.ts";
import { exists } from "../../support/exists.ts";
import { run } from "../../support/run.ts";
import { lanNamespace, NETNS_FOLDER } from "../namespaces.ts";

export interface LanNamespaceOptions {
  readonly lab: string;
  /** For example 192.168.1.0/24. */
  readonly cidr: string;
  /** The one address of the LAN that is not a machine's; it sits on the first bridge. */
  readonly gateway: string;
  /** Names of the bridges that machines may be plugged into; the first is the LAN. */
  readonly bridges: readonly [string, ...string[]];
}

/** The gateway has all addresses of this /16, which is reserved for benchmarks. They stand for public hosts. */
export const TUNNEL_PREFIX = "198.19";
const IP_OPTIONS = { timeout: 10_000 };

/** @throws CastleError lan/name-invalid */
function validNamespace(lab: string): string {
  if (!/^[a-z0-9]([a-z0-9-]{0,38}[a-z0-9])?$/.test(lab)) {
    throw new CastleError("lan/name-invalid", {
      message: `"${lab}" is not a valid lab name: expected 1 to 40 lower-case letters, digits and inner hyphens`,
    });
  }
  return lanNamespace(lab);
}

/** The command prefix for running inside the network namespace. It preserves the pid. */
export function enterNamespace(namespace: string): readonly [string, ...string[]] {
  return ["nsenter", `--net=${join(NETNS_FOLDER, namespace)}`, "--"];
}

/** Names of the LAN namespaces of all labs on this machine. */
export async function listLanNamespaces(): Promise<string[]> {
  const names = await readdir(NETNS_FOLDER).catch(() => []);
  return names.filter((name) => /^castle-.+-lan$/.test(name)).toSorted();
}

/**
 * Creates or repairs the LAN without affecting connected machines. None of its addresses appears in the root namespace.
 * @throws CastleError lan/name-invalid, command/missing, command/failed, command/timed-out
 */
export async function ensureLanNamespace(options: LanNamespaceOptions): Promise<string> {
  const namespace = validNamespace(options.lab);
  for (const bridge of options.bridges) assertBridgeName(bridge);
  if (!(await isUsable(namespace))) {
    await removeStaleFile(namespace);
    await run("ip", ["netns", "add", namespace], IP_OPTIONS);
  }
  await ensureBridges(namespace, options);
  const [program, ...args] = enterNamespace(namespace);
  await run(program, [...args, "sh", "-c", TUNING], IP_OPTIONS);
  return namespace;
}

/** Removes the LAN with every card in it; nothing happens if there is none. */
export async function removeLanNamespace(lab: string): Promise<void> {
  const namespace = validNamespace(lab);
  if (await isUsable(namespace)) {
    // A process that still sits in the namespace would keep its cards alive, and with them the machines' peers.
    const cards = (await listLinks(namespace)).filter((link) => link.link_type !== "loopback");
    for (const card of cards) {
      // The link may already have been deleted with its veth peer.
      await run("ip", ["-n", namespace, "link", "delete", card.ifname], { accept: [1, 2], timeout: 10_000 });
    }
  }
  await removeStaleFile(namespace);
}

/**
 * The gateway routes nothing out: with forwarding on and no default route, connections to public addresses fail
 * immediately instead of timing out. Bridged frames do not go through the gateway's netfilter. A machine that is not
 * there is noticed after 3 x 300 ms, and a connection to one that was unplugged breaks after about 13 s instead of 15
 * minutes.
 */
const TUNING = `set -e
set_value() { if [ -w "/proc/sys/net/$1" ]; then echo "$2" > "/proc/sys/net/$1"; fi; }
set_value ipv4/ip_forward 1
set_value ipv4/conf/all/send_redirects 0
set_value ipv4/conf/default/send_redirects 0
set_value ipv4/tcp_retries2 5
for neighbour in /proc/sys/net/ipv4/neigh/*/retrans_time_ms; do echo 300 > "$neighbour"; done
for interface in /proc/sys/net/ipv4/conf/*/send_redirects; do echo 0 > "$interface"; done
for family in ip ip6 arp; do set_value "bridge/bridge-nf-call-\${family}tables" 0; done
`;

/**
 * Without its own address, a bridge uses the lowest one of its ports. That changes when machines start and stop, and
 * the other machines cannot reach the gateway until their ARP entries expire.
 */
const BRIDGE_MAC = "02:ca:57:1e:00:01";

async function ensureBridges(
  namespace: string,
  { cidr, gateway, bridges }: LanNamespaceOptions,
): Promise<void> {
  const found = new Map((await listLinks(namespace)).map((link) => [link.ifname, link]));
  const commands: string[] = ["link set lo up", `route replace local ${TUNNEL_PREFIX}.0.0/16 dev lo`];
  for (const [index, bridge] of bridges.entries()) {
    const existing = found.get(bridge);
    if (existing !== undefined && existing.linkinfo?.info_kind !== "bridge") {
      commands.push(`link delete ${bridge}`);
    }
    if (existing?.linkinfo?.info_kind !== "bridge")
      commands.push(`link add ${bridge} address ${BRIDGE_MAC} type bridge`);
    commands.push(`link set ${bridge} type bridge stp_state 0 forward_delay 0 mcast_snooping 0`);
    const wanted = index === 0 ? `${gateway}/${cidr.split("/")[1]}` : undefined;
    const addresses = (existing?.addr_info ?? [])
      .filter((address) => address.family === "inet")
      .map((address) => `${address.local}/${address.prefixlen}`);
    for (const address of addresses) {
      if (address !== wanted) commands.push(`address delete ${address} dev ${bridge}`);
    }
    if (wanted !== undefined && !addresses.includes(wanted)) {
      commands.push(`address add ${wanted} dev ${bridge}`);
    }
    commands.push(`link set ${bridge} up`);
  }
  await run("ip", ["-n", namespace, "-batch", "-"], { ...IP_OPTIONS, input: `${commands.join("\n")}\n` });
}

/** iproute2's JSON: a link without details comes as an empty object. */
const linksShape = z.array(
  z.object({
    ifname: z.string().default(""),
    link_type: z.string().default(""),
    linkinfo: z.object({ info_kind: z.string().optional() }).optional(),
    addr_info: z
      .array(
        z.object({
          family: z.string().optional(),
          local: z.string().optional(),
          prefixlen: z.int().optional(),
        }),
      )
      .default([]),
  }),
);
type Link = z.infer<typeof linksShape>[number];

async function listLinks(namespace: string): Promise<Link[]> {
  const { stdout } = await run("ip", ["-n", namespace, "-json", "-details", "address", "show"], IP_OPTIONS);
  return linksShape.parse(JSON.parse(stdout === "" ? "[]" : stdout)).filter(({ ifname }) => ifname !== "");
}

/** Checking that the file exists is not enough: a kill between create and mount leaves an empty file. */
async function isUsable(namespace: string): Promise<boolean> {
  const path = join(NETNS_FOLDER, namespace);
  const [here, folder] = await Promise.all([
    stat(path).catch(() => undefined),
    stat(NETNS_FOLDER).catch(() => undefined),
  ]);
  return here !== undefined && folder !== undefined && here.dev !== folder.dev;
}

async function removeStaleFile(namespace: string): Promise<void> {
  const path = join(NETNS_FOLDER, namespace);
  if (!(await exists(path))) return;
  await run("ip", ["netns", "delete", namespace], { accept: [1], timeout: 10_000 });
  await rm(path, { force: true });
}

function assertBridgeName(bridge: string): void {
  if (!/^[A-Za-z][A-Za-z0-9_.-]{0,14}$/.test(bridge)) {
    throw new CastleError("lan/name-invalid", {
      message: `"${bridge}" is not a valid bridge name: expected a letter and up to 14 more letters, digits, _ . -`,
    });
  }
}
