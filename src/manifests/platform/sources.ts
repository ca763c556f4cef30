import { parseAllDocuments } from "yaml";
import type { Manifest } from "./manifest.ts";
import { getAt } from "../../spec/config-tree.ts";

/** Path → text of the upstream projects' own YAML: CRDs, RBAC and webhooks, as their modules carry them. */
export type Sources = Readonly<Record<string, string>>;

/** Upstream objects, looked up by content. Folder names only identify the project. */
export class SourceObjects {
  readonly #objects: readonly { readonly path: string; readonly manifest: Manifest }[];

  /** @throws Error if a source is not YAML: a broken part, not a mistake of the user */
  constructor(sources: Sources) {
    this.#objects = Object.keys(sources)
      .sort()
      .flatMap((path) => parse(path, sources[path] ?? ""));
  }

  /** The CustomResourceDefinitions of one API group, sorted by name. */
  definitions(group: string, project = ""): readonly Manifest[] {
    const found = this.all(project, "CustomResourceDefinition").filter(
      (one) => getAt(one, "spec.group") === group,
    );
    if (found.length === 0) throw new Error(`the sources contain no CustomResourceDefinition of ${group}`);
    return found.sort((one, other) => (one.metadata.name < other.metadata.name ? -1 : 1));
  }

  /** @param project text that the path holds, such as kustomize-controller */
  all(project: string, kind: string): readonly Manifest[] {
    return this.#objects.flatMap(({ path, manifest }) =>
      path.includes(project) && manifest.kind === kind ? [manifest] : [],
    );
  }

  /** @param project text that the path holds, such as kustomize-controller */
  one(project: string, kind: string, name: string): Manifest {
    const found = this.all(project, kind).find(({ metadata }) => metadata.name === name);
    if (found === undefined) throw new Error(`the sources of ${project} contain no ${kind} ${name}`);
    return found;
  }
}

function parse(path: string, text: string) {
  return parseAllDocuments(path.includes("/chart/") ? stripTemplate(text) : text).flatMap((document) => {
    if (document.errors.length > 0) throw new Error(`${path}: ${document.errors[0]?.message}`);
    const manifest: unknown = document.toJS();
    return isManifest(manifest) ? [{ path, manifest }] : [];
  });
}

/**
 * Reduces a chart template to its objects: names become the chart's name, and values are dropped. castle reads only the
 * rules of roles, which use no values.
 */
function stripTemplate(text: string): string {
  return text
    .replaceAll(/^\s*\{\{[^}]*\}\}\s*$/gm, "")
    .replaceAll(/\{\{-? (?:template|include) "([\w-]+)\.fullname" \. -?\}\}/g, "$1")
    .replaceAll(/\{\{[^}]*\}\}/g, "x");
}

function isManifest(value: unknown): value is Manifest {
  return getAt(value, "kind") !== undefined && getAt(value, "metadata.name") !== undefined;
}
