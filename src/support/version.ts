import type { SemVer } from "semver";
import coerce from "semver/functions/coerce.js";

/** The first version in a text such as `v1.34.4`, `go1.27rc1` or `6.1.0-13-amd64`, without its suffix. */
export function parseVersion(text: string): SemVer | undefined {
  return coerce(text) ?? undefined;
}

/** A text without a version is older than any version. */
export function isOlder(version: string, other: string): boolean {
  const limit = parseVersion(other);
  return limit !== undefined && limit.compare(parseVersion(version) ?? "0.0.0") > 0;
}
