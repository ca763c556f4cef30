import { APPS, appKustomization } from "../../../manifests/platform/app-names.ts";
import type { FindingBody, Rule } from "../rule.ts";
import { isTrue, selectMap, selectString, selectValues } from "../../../manifests/read/objects/fields.ts";
import { isReplicated, isSuspended } from "../../../manifests/read/objects/flux-objects.ts";
import { type Manifest, objectName } from "../../../manifests/read/objects/manifest.ts";
import { type Inventory, checkFiles, locate } from "../references/inventory.ts";
import { type Reference, checkReference, readTarget } from "../references/resolve.ts";

const SOURCES = ["GitRepository", "OCIRepository", "HelmRepository", "HelmChart", "Bucket"];
const SOURCE_FIELDS = ["spec.sourceRef", "spec.chartRef", "spec.chart.spec.sourceRef"];
const effect = "Flux cannot reconcile this object";

export const fluxReference: Rule = {
  id: "flux-reference",
  title: "A Flux dependency or source is missing or circular",
  diagnose: checkFiles((inventory) => {
    const objects = inventory.objects.filter(({ apiVersion }) => apiVersion.includes(".toolkit.fluxcd.io/"));
    const references = objects
      .flatMap((one) => [
        ...listDependencies(inventory, one),
        ...listSources(one),
        ...listValueSources(inventory, one),
      ])
      .filter((one) => !isBootstrapped(inventory, one));
    return [...references.flatMap((one) => checkReference(inventory, one)), ...checkCycles(objects)];
  }),
};

function listDependencies({ coverage }: Inventory, from: Manifest): readonly Reference[] {
  return selectValues(from.body, "spec.dependsOn")
    .flatMap((entry) => readTarget(from, entry, from.kind))
    .map((target) => ({
      from,
      field: "spec.dependsOn",
      target,
      effect,
      // A HelmRelease often shares its name with a Kustomization in another folder.
      similarKinds: coverage === "partial" ? [] : ["Kustomization", "HelmRelease"],
      suggest: ({ kind, namespace, appliedBy }) => {
        if (kind === from.kind) return `set namespace: ${namespace} in the dependsOn entry`;
        const rule = `a ${from.kind} can only depend on another ${from.kind}`;
        return appliedBy?.kind === from.kind
          ? `depend on ${objectName(appliedBy)}, which applies the ${kind}; ${rule}`
          : `change or remove the entry; ${rule}`;
      },
    }));
}

function listSources(from: Manifest): readonly Reference[] {
  return SOURCE_FIELDS.flatMap((field) =>
    readTarget(from, selectMap(from.body, field), selectString(from.body, `${field}.kind`) ?? "")
      .filter(({ kind }) => SOURCES.includes(kind))
      .map(
        (target): Reference => ({
          from,
          field,
          target,
          effect,
          similarKinds: SOURCES,
          suggest: ({ kind, namespace }) =>
            kind === target.kind
              ? `set namespace: ${namespace} in ${field}`
              : `refer to the ${kind} instead, or add the ${target.kind}`,
        }),
      ),
  );
}

/** ConfigMaps are often created outside Git, so only one that is in the wrong namespace and not replicated counts. */
function listValueSources({ objects }: Inventory, from: Manifest): readonly Reference[] {
  return ["spec.postBuild.substituteFrom", "spec.valuesFrom"].flatMap((field) =>
    selectValues(from.body, field)
      .filter((entry) => selectString(entry, "kind") === "ConfigMap" && !isTrue(entry, "optional"))
      .flatMap((entry) => readTarget(from, entry, "ConfigMap"))
      .filter(({ kind, name }) =>
        objects.some((one) => one.kind === kind && one.name === name && !isReplicated(one.body)),
      )
      .map((target) => ({
        from,
        field,
        target,
        effect,
        suggest: () => `create the ConfigMap in namespace ${from.namespace}`,
      })),
  );
}

/** Objects that the Flux bootstrap or castle's apps chart creates without a manifest in Git. */
function isBootstrapped({ objects, coverage }: Inventory, { from, field, target }: Reference): boolean {
  const { kind, namespace = "flux-system", name } = target;
  if (field === "spec.sourceRef" && from.appliedBy === undefined && coverage !== "cluster") return true;
  if (name === "flux-system" && namespace === name) return true;
  return objects.some((one) => {
    if (one.namespace !== namespace) return false;
    if (one.name === APPS) return kind === "Kustomization" && name.startsWith(appKustomization(""));
    if (one.kind === "FluxInstance") return name === (selectString(one.body, "spec.sync.name") ?? namespace);
    const isRoot = one.appliedBy === undefined || one.appliedBy.origin === one.origin;
    const source = selectMap(one.body, "spec.sourceRef");
    return isRoot && source["kind"] === kind && source["name"] === name;
  });
}

function checkCycles(objects: readonly Manifest[]): readonly FindingBody[] {
  const byName = new Map(objects.filter((one) => !isSuspended(one)).map((one) => [objectName(one), one]));
  const findDependencies = (from: Manifest) =>
    selectValues(from.body, "spec.dependsOn")
      // A custom expression replaces the wait for Ready.
      .filter((entry) => selectString(entry, "readyExpr") === undefined)
      .flatMap((entry) => readTarget(from, entry, from.kind))
      .flatMap(
        ({ kind, namespace = from.namespace, name }) =>
          byName.get(objectName({ kind, namespace, name })) ?? [],
      );
  const findAwaited = (parent: Manifest) =>
    isTrue(parent.body, "spec.wait")
      ? objects.filter(
          (one) =>
            one !== parent && one.appliedBy !== undefined && objectName(one.appliedBy) === objectName(parent),
        )
      : [];
  const visited = new Set<Manifest>();
  const visit = (object: Manifest, path: readonly Manifest[]): readonly FindingBody[] => {
    if (path.includes(object)) {
      const cycle = path.slice(path.indexOf(object));
      const waiting = cycle.filter(
        (one, index) => !findDependencies(one).includes(cycle[index + 1] ?? object),
      );
      const describe = (one: Manifest) =>
        `${waiting.includes(one) ? "spec.wait" : "spec.dependsOn"} of ${one.name}`;
      return [
        {
          // With spec.wait, objects that were already Ready can stay Ready.
          severity: waiting.length === 0 ? "critical" : "warning",
          message: `circular dependency: ${[...cycle, object].map(({ name }) => name).join(" → ")}`,
          ...locate(
            object,
            describe(object),
            cycle.slice(1).map((one) => `${one.origin}: ${describe(one)}`),
          ),
          fix: `remove one of the dependsOn entries${waiting.length === 0 ? "" : ", or set wait: false"}`,
        },
      ];
    }
    if (visited.has(object)) return [];
    visited.add(object);
    return [...findDependencies(object), ...findAwaited(object)].flatMap((next) =>
      visit(next, [...path, object]),
    );
  };
  return [...byName.values()].flatMap((one) => visit(one, []));
}
