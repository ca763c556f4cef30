import { dirname, join } from "node:path";
import { isBelow, type SourceFiles } from "../../manifests/read/repository/source-files.ts";
import { APPS } from "../../manifests/platform/app-names.ts";
import { formatObject } from "./owner.ts";
import { createsOwners } from "./render/builder.ts";
import type { RenderedCluster, RenderedOwner } from "./render/rendered.ts";
import type { Unrendered } from "./documents.ts";

/** Changed manifests that no owner reads. They are affected if an owner that castle cannot follow may read them. */
export function findUnreadFiles(
  clusters: readonly RenderedCluster[],
  sources: readonly SourceFiles[],
  changed: readonly string[],
): readonly Unrendered[] {
  const owners = clusters.flatMap(({ before, after }) => [...before, ...after]);
  const read = new Set(
    owners.flatMap(({ files, manifest }) => [...files, manifest.origin.replace(/:\d+$/, "")]),
  );
  const charts = [...new Set(owners.flatMap(({ releases }) => releases.map(({ chart }) => chart)))];
  let unused: readonly string[] | undefined;
  const unusedCharts = () => (unused ??= sources.flatMap((files) => listParentCharts(files, charts)));
  return changed.flatMap((path) => {
    const isRead = ({ root }: SourceFiles) =>
      read.has(join(root, path)) ||
      charts.some((chart) => isBelow(join(root, path), join(root, chart).replace(/\/$/, "")));
    if (!/\.ya?ml$/i.test(path) || /(?:^|\/)\./.test(path) || read.has(path) || sources.some(isRead))
      return [];
    const isManifest =
      /kustomization\.ya?ml$/.test(path) ||
      sources.some((files) => /^metadata:/m.test(files.textOrEmpty(join(files.root, path))));
    const blind = findBlindSpot(owners) ?? unusedCharts()[0];
    const isAffected = owners.length === 0 || blind !== undefined;
    if (!isManifest && !(isAffected && /(?:values[^/]*|Chart)\.ya?ml$/.test(path))) return [];
    const reason =
      blind === undefined
        ? "no Kustomization or Application in the repository applies this file"
        : `${blind} may apply this file, and castle cannot follow it`;
    return [{ object: `File ${path}`, reason, isAffected }];
  });
}

function findBlindSpot(owners: readonly RenderedOwner[]): string | undefined {
  const owner = owners.find(
    ({ manifest, omissions, releases }) =>
      omissions.length > 0 &&
      (manifest.kind === "ApplicationSet" || releases.some(({ chart }) => /\{\{|argocd-apps/.test(chart))),
  );
  const set = owners
    .flatMap(({ objects }) => objects)
    .find(({ kind, body }) => kind === "ResourceSet" && JSON.stringify(body).includes("Kustomization"));
  return owner?.name ?? (set && formatObject(set));
}

/** Charts that create owners, and that no owner installs. They may have been installed by hand. */
function listParentCharts(files: SourceFiles, used: readonly string[]): readonly string[] {
  return files
    .paths()
    .filter(
      (file) =>
        file.endsWith("/Chart.yaml") && !used.some((chart) => join(files.root, chart, "Chart.yaml") === file),
    )
    .filter(
      (file) =>
        files.objects(file)[0]?.body["name"] !== APPS &&
        createsOwners(files, join(dirname(file), "templates")),
    )
    .map((file) => `the chart ${files.show(dirname(file))}`);
}
