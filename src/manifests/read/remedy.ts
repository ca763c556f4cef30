import { Kustomizations } from "../../clients/flux/model.ts";
import { objectShape } from "../../clients/kubernetes/model/meta.ts";
import { quoteFileName, quoteForShell } from "../../support/quote.ts";
import { APP_ANNOTATION } from "../../formats/kubernetes-keys.ts";
import { findFluxOwner } from "./objects/flux-objects.ts";
import type { ManifestInput } from "./objects/input.ts";
import { parseObject } from "./objects/live-objects.ts";
import { type Manifest, objectName } from "./objects/manifest.ts";

const CLUSTER_WIDE: ReadonlySet<string> = new Set(["Namespace", "Node"]);

/** Uses `castle kubectl` for clusters that castle manages, and plain kubectl otherwise. */
export function kubectlCommand({ castle }: Pick<ManifestInput, "castle">, args: string): string {
  return castle === undefined ? `kubectl ${args}` : `castle kubectl -- ${args}`;
}

type RemedyInput = Pick<ManifestInput, "castle" | "at"> & {
  readonly manifests?: ManifestInput["manifests"];
};

/** The command to edit an object: in its file, in the cluster, or in Git if Flux or Argo CD manages it. */
export function editCommand(input: RemedyInput, manifest: Manifest): string {
  const { kind, namespace, name, origin } = manifest;
  if (input.at === undefined) return openCommand(origin);
  const git = findGitOrigin(input, manifest);
  if (git !== undefined) return searchCommand(git);
  const where = CLUSTER_WIDE.has(kind) ? "" : `-n ${namespace} `;
  return kubectlCommand(input, `${where}edit ${kind.toLowerCase()} ${name}`);
}

/** The command to change one field: a patch, unless a controller would revert it. */
export function patchCommand(
  input: RemedyInput,
  manifest: Manifest,
  patch: { readonly type: "json" | "merge"; readonly value: unknown },
): string {
  if (input.at === undefined || findGitOrigin(input, manifest) !== undefined)
    return editCommand(input, manifest);
  const { kind, namespace, name } = manifest;
  return kubectlCommand(
    input,
    `-n ${namespace} patch ${kind.toLowerCase()} ${name} --type=${patch.type} -p '${JSON.stringify(patch.value)}'`,
  );
}

/** Tells the user to apply the fix in Git if a controller would revert it in the cluster. */
export function addGitHint(input: RemedyInput, manifest: Manifest, fix: string): string {
  const git = input.at === undefined ? undefined : findGitOrigin(input, manifest);
  return git === undefined
    ? fix
    : `${fix}; do this in Git, because ${git.owner} reverts changes in the cluster`;
}

/** @param origin FILE:LINE */
export function openCommand(origin: string): string {
  const colon = origin.lastIndexOf(":");
  return `\${EDITOR:-vi} +${origin.slice(colon + 1)} ${quoteFileName(origin.slice(0, colon))}`;
}

interface GitOrigin {
  /** The controller that syncs the object, for example "Flux Kustomization flux-system/apps". */
  readonly owner: string;
  /** What to look for. */
  readonly name: string;
  /** The folder in the repository; undefined: not known. */
  readonly path: string | undefined;
}

/** Names the application that an object belongs to, and its folder in Git. */
export function describeApplication(input: RemedyInput, manifest: Manifest): string | undefined {
  const kustomization = manifest.kind === "Kustomization" ? manifest : findKustomization(input, manifest);
  if (kustomization === undefined) return undefined;
  const name = readAnnotation(kustomization, APP_ANNOTATION);
  return `${name === undefined ? objectName(kustomization) : `application ${name}`}: folder ${readFolder(kustomization)} in Git`;
}

/** The Kustomization that applied an object, or the object's HelmRelease. */
function findKustomization({ manifests = [] }: RemedyInput, manifest: Manifest): Manifest | undefined {
  const findOwner = (object: Manifest) => {
    const { kind, namespace, name } = findFluxOwner(object) ?? {};
    return manifests.find((one) => one.kind === kind && one.namespace === namespace && one.name === name);
  };
  const owner = findOwner(manifest);
  const next = owner?.kind === "HelmRelease" ? findOwner(owner) : owner;
  return next?.kind === "Kustomization" ? next : undefined;
}

function readFolder(manifest: Manifest): string {
  return (parseObject(manifest, Kustomizations)?.spec.path ?? "").replace(/^\.?\/+/, "") || ".";
}

function readAnnotation({ body }: Manifest, name: string): string | undefined {
  return objectShape.safeParse(body).data?.metadata.annotations[name];
}

function findGitOrigin(input: RemedyInput, manifest: Manifest): GitOrigin | undefined {
  // An application's Kustomization is generated, so it has no file.
  if (manifest.kind === "Kustomization" && readAnnotation(manifest, APP_ANNOTATION) !== undefined)
    return undefined;
  const owner = findFluxOwner(manifest);
  if (owner !== undefined) {
    const kustomization = findKustomization(input, manifest);
    const { name } = owner.kind === "HelmRelease" ? owner : manifest;
    return { owner: `Flux ${objectName(owner)}`, name, path: kustomization && readFolder(kustomization) };
  }
  const application = readAnnotation(manifest, "argocd.argoproj.io/tracking-id")?.split(":")[0];
  return application === undefined
    ? undefined
    : { owner: `Argo CD application ${application}`, name: manifest.name, path: undefined };
}

/** To be run in a checkout of the repository. */
function searchCommand({ name, path }: GitOrigin): string {
  const folder = path === undefined ? "" : ` -- ${quoteForShell(path)}`;
  return `git grep -n 'name: ${name}'${folder}`;
}
