import { selectMap, selectString, selectValues } from "../../../manifests/read/objects/fields.ts";
import type { Manifest } from "../../../manifests/read/objects/manifest.ts";
import { identify, indexObjects, type Owner } from "../owner.ts";
import { readDefinition } from "../rules/definitions.ts";
import { buildClaim, CLAIM, listMounts, type Mount } from "./mounts.ts";

/** The claims of further replicas are not listed. */
const MAX_REPLICAS = 100;

/** One side of a change. */
export class Tree {
  readonly owners: readonly Owner[];
  readonly applied: ReadonlyMap<string, { readonly object: Manifest; readonly owner: Owner }>;
  /** With the claims that StatefulSets create. */
  readonly objects: ReadonlyMap<string, Manifest>;
  readonly mounts: readonly Mount[];
  readonly #owners: ReadonlyMap<string, Owner>;

  constructor(owners: readonly Owner[]) {
    this.owners = owners;
    this.#owners = new Map(owners.map((owner) => [identify(owner.manifest), owner]));
    this.applied = indexObjects(owners);
    const applied = [...this.applied.values()].map(({ object }) => object);
    const all = [
      ...owners.flatMap(({ manifest, generator }) => (generator ? [manifest, generator] : [manifest])),
      ...applied.flatMap((object) => listReplicaClaims(object, 1)),
      ...applied,
    ];
    this.objects = new Map(all.map((object) => [identify(object), object]));
    this.mounts = applied.flatMap(listMounts);
  }

  /** This tree's version of an object. */
  find(object: Manifest): Manifest | undefined {
    return this.objects.get(identify(object));
  }

  /** The owner that this object defines. */
  asOwner(object: Manifest): Owner | undefined {
    return this.#owners.get(identify(object));
  }

  findApplier(object: Manifest): Owner | undefined {
    return this.applied.get(identify(object))?.owner;
  }

  list(kind: string): readonly Manifest[] {
    return [...this.objects.values()].filter((object) => object.kind === kind);
  }

  /** The workloads that mount a claim. */
  listUsers(object: Manifest): readonly Manifest[] {
    if (object.kind !== CLAIM) return [];
    return this.mounts
      .filter(({ claim }) => claim?.name === object.name && claim.namespace === object.namespace)
      .map(({ workload }) => workload);
  }

  /** What Kubernetes deletes with a Namespace or a CustomResourceDefinition. */
  listContents(object: Manifest): readonly Manifest[] {
    const { kind, name } = object;
    if (kind === "CustomResourceDefinition") {
      const spec = readDefinition(object);
      return this.list(selectString(spec, "names.kind") ?? "").filter(({ apiVersion }) =>
        apiVersion.startsWith(`${selectString(spec, "group")}/`),
      );
    }
    if (kind !== "Namespace" || ["default", "kube-system", "kube-public"].includes(name)) return [];
    const mounted = this.mounts.flatMap(({ claim }) => (claim && !this.find(claim) ? [claim] : []));
    return [...this.objects.values(), ...mounted].filter(({ namespace }) => namespace === name);
  }
}

/** The claims of a StatefulSet. @param minimum 1 includes the claims that remain after scaling to zero */
export function listReplicaClaims(set: Manifest, minimum: 0 | 1): readonly Manifest[] {
  if (set.kind !== "StatefulSet") return [];
  const { replicas } = selectMap(set.body, "spec");
  const start = Number(selectValues(set.body, "spec.ordinals.start")[0] ?? 0);
  const length = Math.min(Math.max(typeof replicas === "number" ? replicas : 1, minimum), MAX_REPLICAS);
  return selectValues(set.body, "spec.volumeClaimTemplates").flatMap((template) =>
    Array.from({ length }, (_, index) =>
      buildClaim(set, `${selectString(template, "metadata.name")}-${set.name}-${start + index}`, template),
    ),
  );
}

export interface Trees {
  readonly before: Tree;
  readonly after: Tree;
}
