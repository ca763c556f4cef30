import { readFileSync } from "node:fs";
import manifest from "../../package.json" with { type: "json" };

/**
 * The package's version, and the commit of the build as semver build metadata: 0.6.0+1a2b3c4d. The commit is in a file
 * beside the bundle, because a lab replaces its daemon when the bundle changes.
 */
export function describeVersion(): string {
  try {
    const commit = readFileSync(new URL("commit.txt", import.meta.url), "utf8").trim();
    return commit === "" ? manifest.version : `${manifest.version}+${commit}`;
  } catch {
    // castle runs from its sources.
    return manifest.version;
  }
}
