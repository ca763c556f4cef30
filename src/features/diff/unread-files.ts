import { dirname, join } from "node:path";
import { isBelow, type SourceFiles } from "../../manifests/read/repository/source-files.ts";
import { APPS } from "../../manifests/platform/app-names.ts";
import { formatObject } from "./owner.ts";
import { createsOwners } from "./render/builder.ts";
import type { RenderedCluster, RenderedOwner } from "./render/rendered.ts";
import type { Unrendered } from "./documents.ts";

/** The inputs of other programs that create objects, machines, or disks. */
const OTHER_TOOLS =
  /\.(?:(?:tf|tfvars|tofu)(?:\.json)?|tftpl|hcl|jsonnet|libsonnet|cue|gotmpl|(?:ya?ml|json)\.(?:j2|tmpl|tpl))$|(?:^|\/)helmfile[^/]*(?:\.d\/.*)?\.ya?ml$/;
const MANIFEST = /^metadata:|^\s*\{\s*"?(?:apiVersion|kind)"? *:|^ {0,4}"apiVersion" *:/m;

/** Changed files that no owner reads. A manifest is affected if an owner that castle cannot follow may read it. */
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
  let unseen: readonly string[] | undefined;
  const listUnseen = () =>
    (unseen ??= sources.flatMap((files) => [
      ...listParentCharts(files, charts),
      ...files
        .paths()
        .filter((file) => definesOwners(files, file))
        .map(files.show),
    ]));
  return changed.flatMap((path) => {
    const isRead = ({ root }: SourceFiles) =>
      read.has(join(root, path)) ||
      charts.some((chart) => isBelow(join(root, path), join(root, chart).replace(/\/$/, "")));
    if (/(?:^|\/)\./.test(path) || read.has(path) || sources.some(isRead)) return [];
    const object = `File ${path}`;
    if (OTHER_TOOLS.test(path))
      return { object, reason: "castle does not evaluate this kind of file", isAffected: false };
    if (!/\.(?:ya?ml|json)$/i.test(path)) return [];
    const isManifest =
      /(?:kustomization|values[^/]*|Chart)\.ya?ml$/.test(path) ||
      sources.some((files) => MANIFEST.test(files.textOrEmpty(join(files.root, path))));
    const blind = findBlindSpot(owners) ?? listUnseen()[0];
    if (!isManifest && blind === undefined) return [];
    // Any other data may be the input of a generator, such as its list of applications.
    const isAffected = isManifest && (owners.length === 0 || blind !== undefined);
    const reason =
      blind === undefined
        ? "no Kustomization or Application in the repository applies this file"
        : `${blind} may ${isManifest ? "apply" : "read"} this file, and castle cannot follow it`;
    return { object, reason, isAffected };
  });
}

/** Terraform and the like can define Applications and Kustomizations for any folder. */
function definesOwners(files: SourceFiles, file: string): boolean {
  return (
    /\.(?:tf|tf\.json|tofu|tftpl|hcl|jsonnet|libsonnet|cue)$/.test(file) &&
    /argocd_application|argocd-apps|argoproj\.io\/v1alpha1|kustomize\.toolkit\.fluxcd\.io\/v\d/.test(
      files.textOrEmpty(file),
    )
  );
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
