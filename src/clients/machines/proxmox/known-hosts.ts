import { dirname } from "node:path";
import { ignoreInGit } from "../../../support/git-ignore.ts";
import { tryReadJson } from "../../../support/json.ts";
import { sha256 } from "../../../support/sha256.ts";
import { writeFileAtomic } from "../../../support/write-file.ts";
import type { ProxmoxConnection } from "./connection.ts";
import { KnownHost, HostsFile } from "../../../formats/home/known-hosts.ts";

export type EndpointAccess = Pick<ProxmoxConnection, "endpoint" | "trust" | "hostsFile">;

/** The file is a cache: one that is missing or damaged has no hosts. */
export async function readKnownHosts(access: EndpointAccess): Promise<readonly KnownHost[]> {
  if (access.hostsFile === undefined) return [];
  const { data } = HostsFile.safeParse(await tryReadJson(access.hostsFile));
  return data?.source === hashSource(access) ? data.hosts : [];
}

export async function saveKnownHosts(access: EndpointAccess, hosts: readonly KnownHost[]): Promise<void> {
  const { hostsFile } = access;
  if (hostsFile === undefined || JSON.stringify(hosts) === JSON.stringify(await readKnownHosts(access)))
    return;
  await writeFileAtomic(hostsFile, JSON.stringify({ source: hashSource(access), hosts }, undefined, 2));
  await ignoreInGit(dirname(hostsFile));
}

/** What another endpoint reported, or one that was verified differently, is not trusted. */
function hashSource({ endpoint, trust }: EndpointAccess): string {
  return sha256(JSON.stringify([endpoint, trust]));
}
