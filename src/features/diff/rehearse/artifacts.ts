import { lstatSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { join, relative } from "node:path";
import { buffer } from "node:stream/consumers";
import { isDeepStrictEqual } from "node:util";
import { gzipSync } from "node:zlib";
import { formatObject, type Owner } from "../owner.ts";
import type { HelmCharts } from "../../../manifests/read/charts/helm-charts.ts";
import { SourceFiles } from "../../../manifests/read/repository/source-files.ts";
import { isSourceIgnored } from "../../../manifests/read/repository/source-ignore.ts";
import { isFailure } from "../../../support/errors/failure.ts";
import type { TarEntry } from "../../../clients/registry/tar-entry.ts";
import { tarStream } from "../../../clients/registry/tar-stream.ts";
import { getAt } from "../../../spec/config-tree.ts";
import type { Check } from "./checks.ts";
import { findSource, readText } from "./owners.ts";

export type ChartPackager = Pick<HelmCharts, "packageChart">;

/** One side of the change, as Flux gets it. */
export interface ServedTree {
  readonly owners: readonly Owner[];
  /** What source-controller would give each active owner, or why there is nothing; by the owner's name. */
  readonly archives: ReadonlyMap<string, Buffer | Check>;
}

export async function packTree(
  root: string,
  owners: readonly Owner[],
  active: ReadonlySet<string>,
  charts: ChartPackager,
): Promise<ServedTree> {
  const files = new SourceFiles(root, root);
  const archives = new Map<string, Buffer | Check>();
  const sources = new Map<string, Buffer>();
  for (const { name, manifest, release } of owners.filter((owner) => active.has(owner.name))) {
    if (release !== undefined) {
      archives.set(name, await charts.packageChart(release).then((path) => readFile(path), toMissingChart));
      continue;
    }
    const source = formatObject(findSource(manifest));
    const archive = sources.get(source) ?? (await packSource(files, source, owners));
    sources.set(source, archive);
    archives.set(name, archive);
  }
  return { owners, archives };
}

function toMissingChart(error: unknown): Check {
  if (!isFailure(error)) throw error;
  return { state: "blocked", message: "castle cannot get its chart", log: error.message };
}

/** By default, Flux ignores edits to a chart in Git until its version changes. They must not count as tested. */
export function blockUnversionedCharts(before: ServedTree, after: ServedTree): ServedTree {
  const archives = new Map(after.archives);
  for (const { name, manifest, release } of after.owners) {
    const [old, current] = [before.archives.get(name), archives.get(name)];
    if (!Buffer.isBuffer(old) || !Buffer.isBuffer(current) || old.equals(current)) continue;
    const earlier = before.owners.find((owner) => owner.name === name);
    const chart = getAt(manifest.body, "spec.chart.spec");
    const isSame =
      earlier?.release?.version === release?.version &&
      isDeepStrictEqual(chart, getAt(earlier?.manifest.body, "spec.chart.spec"));
    if (
      isSame &&
      readText(chart, "sourceRef.kind") === "GitRepository" &&
      readText(chart, "reconcileStrategy") !== "Revision"
    )
      archives.set(name, {
        state: "blocked",
        message: "Flux ignores the edits to its chart until the version in Chart.yaml changes",
      });
  }
  return { ...after, archives };
}

/** Files that source-controller leaves out by default, and that a generated kustomization would otherwise include. */
const EXCLUDED =
  /(?:^|\/)(?:\.(?:github|circleci)\/|\.(?:sops|flux)\.yaml$|\.(?:travis|gitlab-ci|drone|goreleaser)\.yml$)/;

async function packSource(files: SourceFiles, source: string, owners: readonly Owner[]): Promise<Buffer> {
  const definition = owners
    .flatMap(({ objects }) => objects)
    .find((object) => formatObject(object) === source);
  const ignore = readText(definition?.body, "spec.ignore");
  const folder = findSourceFolder(
    files,
    owners.filter(({ manifest }) => formatObject(findSource(manifest)) === source),
  );
  const entries = files.filesBelow(folder).flatMap((file): readonly TarEntry[] => {
    const [path, stats] = [relative(folder, file), lstatSync(file)];
    if (!stats.isFile() || (ignore === "" && EXCLUDED.test(path)) || isSourceIgnored(files, file, ignore))
      return [];
    return [{ type: "file", path, mode: 0o644, content: { file, size: stats.size } }];
  });
  return gzipSync(await buffer(tarStream(entries)));
}

/** An OCI artifact or a bucket is often built from a subfolder, and its paths are relative to that folder. */
function findSourceFolder(files: SourceFiles, readers: readonly Owner[]): string {
  const parts = readers[0]?.manifest.origin.replace(`${files.given}/`, "").split("/") ?? [];
  const count = (folder: string) =>
    readers.filter(({ manifest }) => files.isFolder(join(folder, readText(manifest.body, "spec.path"))))
      .length;
  return parts
    .map((_, depth) => join(files.given, ...parts.slice(0, depth)))
    .reduce((best, folder) => (count(folder) > count(best) ? folder : best), files.given);
}
