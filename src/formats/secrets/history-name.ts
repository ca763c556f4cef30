import { hashShort, identifyVersion, listTimes, type Version } from "./store-file.ts";

export interface VersionFile {
  /** TIME-ORIGIN-BUNDLE-ID.age */
  readonly name: string;
  readonly at: string;
  /** A hash of the hypervisor's name: a restored copy of a cluster has its secrets, but rotates them by itself. */
  readonly origin: string;
  /** A hash of its Talos secrets. */
  readonly bundle: string;
  readonly id: string;
}

export function nameVersion(version: Version, origin: string): string {
  const time = listTimes(version).at(-1)?.replaceAll(":", "");
  const bundle = hashShort(version.entries["talos-secrets"]?.value ?? "");
  return `${time}-${hashShort(origin)}-${bundle}-${identifyVersion(version)}.age`;
}
