import { formatObject, type Owner } from "../owner.ts";
import type { Manifest } from "../../../manifests/read/objects/manifest.ts";
import { asText, getAt, getList } from "../../../spec/config-tree.ts";

export function isFluxObject({ apiVersion }: Manifest): boolean {
  return apiVersion.includes(".toolkit.fluxcd.io/");
}

/** Empty if the field is not set. */
export function readText(body: unknown, path: string): string {
  return asText(getAt(body, path));
}

function resolveReference(from: Manifest, reference: unknown) {
  return {
    kind: readText(reference, "kind") || from.kind,
    namespace: readText(reference, "namespace") || from.namespace,
    name: readText(reference, "name"),
  };
}

export interface SourceReference {
  readonly kind: string;
  readonly namespace: string;
  readonly name: string;
}

/** The object whose artifact a Kustomization or HelmRelease reads. */
export function findSource(manifest: Manifest): SourceReference {
  const { body, namespace, name } = manifest;
  const reference = getAt(body, "spec.sourceRef") ?? getAt(body, "spec.chartRef");
  if (reference !== undefined) return resolveReference(manifest, reference);
  const repository = resolveReference(manifest, getAt(body, "spec.chart.spec.sourceRef"));
  return { kind: "HelmChart", namespace: repository.namespace, name: `${namespace}-${name}` };
}

/** The relations between the owners of a tree. Each list includes the owners that it starts from. */
export class OwnerGraph {
  readonly #byName: ReadonlyMap<string, Owner>;
  readonly #appliers: ReadonlyMap<string, Owner>;

  constructor(owners: readonly Owner[]) {
    this.#byName = new Map(owners.map((owner) => [owner.name, owner]));
    this.#appliers = new Map(
      owners.flatMap((owner) =>
        owner.objects.filter(isFluxObject).map((object) => [formatObject(object), owner]),
      ),
    );
  }

  withAncestors(owners: readonly Owner[]): readonly Owner[] {
    return this.#follow(owners, ({ name }) => [this.#appliers.get(name)?.name ?? ""]);
  }

  withDescendants(owners: readonly Owner[]): readonly Owner[] {
    return this.#follow(owners, ({ objects }) => objects.filter(isFluxObject).map(formatObject));
  }

  withDependencies(owners: readonly Owner[]): readonly Owner[] {
    return this.#follow(owners, listDependsOn);
  }

  /** What must be ready before these owners are applied. Unlike the other lists, it does not start with them. */
  listRequired(owners: readonly Owner[]): readonly Owner[] {
    const direct = this.withAncestors(owners)
      .flatMap(listDependsOn)
      .flatMap((name) => this.#byName.get(name) ?? []);
    // The root applies itself and everything else.
    const listChildren = (owner: Owner) =>
      this.#appliers.get(owner.name) === owner ? [] : owner.objects.filter(isFluxObject).map(formatObject);
    return this.#follow(direct, (owner) => [...listDependsOn(owner), ...listChildren(owner)]);
  }

  #follow(start: readonly Owner[], listNext: (owner: Owner) => readonly string[]): readonly Owner[] {
    const found = new Set(start);
    for (const owner of found)
      for (const next of listNext(owner).flatMap((name) => this.#byName.get(name) ?? [])) found.add(next);
    return [...found];
  }
}

function listDependsOn({ manifest }: Owner): readonly string[] {
  return getList(manifest.body, "spec.dependsOn").map((one) => formatObject(resolveReference(manifest, one)));
}
