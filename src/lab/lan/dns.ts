import { readFile } from "node:fs/promises";
import { isIP } from "node:net";
import { join } from "node:path";
import { CastleError } from "../../support/errors/castle-error.ts";
import { writeFileAtomic } from "../../support/write-file.ts";
import type { Program } from "./supervised-process.ts";
import { editZone, formatRecord, isInZone } from "./zone.ts";

export interface DnsOptions {
  /** Path of the CoreDNS binary. */
  readonly program: string;
  readonly host: string;
  readonly port: number;
  /** File of names in the lab's state; `writeHosts` rewrites it while the server runs. */
  readonly hosts: string;
  /** Folder for its config. */
  readonly run: string;
  /** With internet access: the hosts that the user named. */
  readonly upstreams?: readonly string[] | undefined;
}

/** Where the agent resolves public names, on the LAN's loopback. */
export const TUNNEL_DNS_PORT = 5354;

/** Names to addresses. */
export type Hosts = Readonly<Record<string, readonly string[]>>;

/**
 * The zone file next to a hosts file. It has the wildcards, which a hosts file cannot express, and the ACME challenge
 * records.
 */
export function zoneFile(hosts: string): string {
  return `${hosts}.zone`;
}

/**
 * Writes the name server's config and returns its command. It resolves the hosts file (forward and reverse) and its
 * zone, and forwards other names to the agent. Without internet access it returns NXDOMAIN for those.
 */
export async function prepareDnsProgram(options: DnsOptions): Promise<Program> {
  const nothing = join(options.run, "nothing.zone");
  const config = join(options.run, "Corefile");
  // The hosts plugin returns SERVFAIL for unknown names, which resolvers retry. An empty root zone returns NXDOMAIN.
  await writeFileAtomic(nothing, "@ 5 IN SOA lan. nobody.lan. 1 3600 600 86400 5\n@ 5 IN NS lan.\n");
  await editZone(zoneFile(options.hosts), (records) => records);
  const forward = `forward . 127.0.0.1:${TUNNEL_DNS_PORT} {\n        prefer_udp\n    }`;
  const rest = options.upstreams === undefined ? `file ${nothing} . {\n        reload 0\n    }` : forward;
  // The user's own network may use the domain lan, too.
  const named = [...new Set(options.upstreams?.map((host) => host.replace("*.", "")))]
    .filter(isInZone)
    .map((host) => `${host}:${options.port} {\n    bind ${options.host}\n    ${forward}\n}\n`);
  await writeFileAtomic(
    config,
    `.:${options.port} {
    bind ${options.host}
    errors
    hosts ${options.hosts} {
        ttl 5
        reload 200ms
        fallthrough
    }
    file ${zoneFile(options.hosts)} lan. {
        reload 200ms
    }
    ${rest}
}
${named.join("")}`,
  );
  return { name: "dns", command: [options.program, "-conf", config] };
}

/**
 * Replaces the names that the LAN knows; the server reads them within a second. The first label of a name under lan. may
 * be a `*`.
 * @throws CastleError lan/name-invalid
 */
export async function writeHosts(file: string, hosts: Hosts): Promise<void> {
  const sorted = Object.entries(hosts).toSorted(([a], [b]) => (a < b ? -1 : 1));
  const lines = sorted
    .filter((entry) => !isWildcard(entry))
    .flatMap(([name, addresses]) => addresses.map((address) => hostLine(name, address)));
  await writeFileAtomic(file, lines.join(""));
  const wildcards = sorted
    .filter(isWildcard)
    .flatMap(([name, addresses]) => addresses.map((address) => formatRecord(name, "A", address)));
  await editZone(zoneFile(file), (records) => [
    ...records.filter((record) => !record.includes(" IN A ")),
    ...wildcards,
  ]);
}

/** Adds names without wildcards to those that an earlier daemon wrote. @throws CastleError lan/name-invalid */
export async function addHosts(file: string, hosts: Hosts): Promise<void> {
  const text = await readFile(file, "utf8").catch(() => "");
  const kept = text
    .split("\n")
    .filter((line) => line !== "" && !Object.hasOwn(hosts, line.split(" ")[1] ?? ""));
  const added = Object.entries(hosts).flatMap(([name, addresses]) =>
    addresses.map((address) => hostLine(name, address)),
  );
  await writeFileAtomic(file, [...kept.map((line) => `${line}\n`), ...added].join(""));
}

function isWildcard([name]: readonly [string, unknown]): boolean {
  return name.startsWith("*.") && isInZone(name);
}

function hostLine(name: string, address: string): string {
  if (isIP(address) === 0 || !/^[a-z0-9_]([a-z0-9_.-]{0,251}[a-z0-9])?$/i.test(name)) {
    throw new CastleError("lan/name-invalid", {
      message: `the LAN's name server cannot map "${name}" to "${address}"`,
    });
  }
  return `${address} ${name}\n`;
}
