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

/** Returns undefined for any other file. */
export function parseVersionName(name: string): VersionFile | undefined {
  const [, time, origin = "", bundle = "", id = ""] =
    /^([\d-]+T[\d.]+Z)-(\w{12})-(\w{12})-(\w{12})\.age$/.exec(name) ?? [];
  if (time === undefined) return undefined;
  return { name, at: time.replace(/T(..)(..)/, "T$1:$2:"), origin, bundle, id };
}
