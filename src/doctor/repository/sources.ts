import { join } from "node:path";
import type { App } from "./app.ts";
import type { SourceFiles } from "./source-files.ts";

/** Finds the sources that refer to this repository: those whose paths exist here, or else flux-system. */
export function findOwnSources(
  files: SourceFiles,
  apps: readonly App[],
): ReadonlyMap<string, "certain" | "likely"> {
  const counts = new Map<string, { there: number; missing: number }>();
  for (const { source, path } of apps) {
    // Its paths are relative to a generated archive.
    if (source.startsWith("ExternalArtifact ") && !files.isFolder(join(files.root, path))) continue;
    const count = counts.get(source) ?? { there: 0, missing: 0 };
    counts.set(source, count);
    if (/^[./]*$/.test(path) || path.includes("${")) continue;
    if (files.isFolder(join(files.root, path))) count.there += 1;
    else count.missing += 1;
  }
  const known = [...counts].filter(([, { there }]) => there > 0);
  if (known.length > 0) {
    return new Map(
      known.map(([source, { there, missing }]) => [source, there >= missing ? "certain" : "likely"]),
    );
  }
  return new Map(
    [...counts.keys()].map((source) => [source, source === "flux-system" ? "certain" : "likely"]),
  );
}
