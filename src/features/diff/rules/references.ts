import {
  isTrue,
  listStrings,
  selectMap,
  selectString,
  selectStrings,
  selectValues,
} from "../../../manifests/read/objects/fields.ts";
import type { Manifest } from "../../../manifests/read/objects/manifest.ts";
import { isReplicated } from "../../../manifests/read/objects/flux-objects.ts";
import { listReferences } from "../../../manifests/read/objects/pod-references.ts";
import { asText } from "../../../spec/config-tree.ts";
import type { Deletions } from "../data/deletions.ts";
import { isIdle } from "../../../cluster/examination/rules/pod-security.ts";
import type { Problem } from "../documents.ts";
import { formatObject, identify } from "../owner.ts";
import { toProvided } from "../render/variable-sources.ts";
import { readEntries } from "./fields.ts";
import { readPodSpec } from "./images.ts";
import { HASH } from "./restarts.ts";

/** The fields of Flux and External Secrets that name another object, with its kind if they omit that. */
const CONTROLLER_FIELDS = Object.entries({
  dependsOn: undefined,
  sourceRef: undefined,
  chartRef: undefined,
  "chart.spec.sourceRef": undefined,
  healthChecks: undefined,
  valuesFrom: undefined,
  secretRef: "Secret",
  certSecretRef: "Secret",
  "decryption.secretRef": "Secret",
  "kubeConfig.secretRef": "Secret",
  secretStoreRef: "SecretStore",
  serviceAccountName: "ServiceAccount",
});
const POD_FIELDS = Object.entries({
  serviceAccountName: "ServiceAccount",
  priorityClassName: "PriorityClass",
  runtimeClassName: "RuntimeClass",
});
const CLUSTER_WIDE = /^Cluster\w|Class$/;

/**
 * Required references to objects, or their keys, that the base applies and the change deletes. Anything that was never in
 * the repository may have been created by hand.
 * @param mayHideSecrets the change affects encrypted files, which may have any Secret
 */
export function findBrokenReferences(
  { before, after, deleted }: Deletions,
  mayHideSecrets: boolean,
): readonly Problem[] {
  const [old = [], next = []] = [before, after].map(({ objects }) => [...objects.values()]);
  const [provided, remaining] = [old, next].map(
    (all) => new Map(all.map((source) => [formatObject(toProvided(source)), source])),
  );
  const added = next.filter((object) => !before.find(object));
  return next.flatMap((user) =>
    listRequired(user).flatMap((target): Problem | [] => {
      const name = formatObject(target);
      const source = provided?.get(name) ?? provided?.get(findFormerName(before.find(user), name));
      if (source === undefined) return [];
      const successor = remaining?.get(name);
      const isDeleted =
        (deleted.has(identify(source)) || after.find(source) !== undefined) &&
        !/^(?:Orphan|Merge|None)$/.test(selectString(source.body, "spec.target.creationPolicy") ?? "");
      const mayReturn = () =>
        (target.kind === "Secret" && mayHideSecrets) || added.some((one) => mayCreate(one, target));
      const isGone = successor === undefined && isDeleted && !mayReturn();
      const key =
        successor && target.keys.find((one) => hasKey(source, one) && hasKey(successor, one) === false);
      if (!isGone && key === undefined) return [];
      const what = key === undefined ? name : `the key ${key} of ${name}`;
      const controller = user.kind === "ExternalSecret" ? "External Secrets" : "Flux";
      const effect = readPodSpec(user)
        ? "its next pod cannot start"
        : `${controller} cannot reconcile this object`;
      return {
        rule: "missing-reference",
        object: formatObject(user),
        place: user.origin,
        message: `this change deletes ${what}, which ${target.use} requires, so ${effect}`,
        fix: `keep ${what}, or update ${target.use} in the same commit`,
      };
    }),
  );
}

/** kustomize adds a hash to the name of a generated object, and to the references to it. */
function findFormerName(user: Manifest | undefined, name: string): string {
  const names = (user ? listRequired(user) : []).map(formatObject);
  return names.find((one) => one.replace(HASH, "") === name.replace(HASH, "")) ?? name;
}

function listRequired(object: Manifest) {
  const { apiVersion, body } = object;
  if (isIdle(object)) return [];
  const refer = (use: string, kind: string, name: string, namespace = object.namespace) => ({
    use,
    kind,
    name,
    namespace: CLUSTER_WIDE.test(kind) ? "" : namespace,
    keys: [] as readonly string[],
  });
  const spec = readPodSpec(object);
  if (spec !== undefined)
    return [
      ...listReferences(object, spec).filter(({ optional }) => !optional),
      ...POD_FIELDS.flatMap(([field, kind]) =>
        selectStrings(spec, field).map((name) => refer(field, kind, name)),
      )
        // Kubernetes creates this ServiceAccount again.
        .filter(({ use, name }) => use !== "serviceAccountName" || name !== "default"),
    ];
  if (!/\.toolkit\.fluxcd\.io\/|^external-secrets\.io\//.test(apiVersion)) return [];
  return CONTROLLER_FIELDS.flatMap(([field, kind = object.kind]) =>
    selectValues(selectMap(body, "spec"), field)
      .filter((entry) => !isTrue(entry, "optional"))
      .map((entry) => {
        const read = (key: string) => selectString(entry, key);
        const name = read("name") ?? asText(entry);
        const target = refer(`spec.${field}`, read("kind") ?? kind, name, read("namespace"));
        return field === "valuesFrom" ? { ...target, keys: [read("valuesKey") ?? "values.yaml"] } : target;
      }),
  );
}

/** Undefined if a controller decides the keys. */
function hasKey(source: Manifest, key: string): boolean | undefined {
  const provided = toProvided(source);
  const entries = readEntries(provided);
  const isFilled = Object.keys(entries).length === 0 && (provided !== source || isReplicated(source.body));
  return isFilled ? undefined : key in entries;
}

/** Whether a controller may create a Secret or ConfigMap of this name for an object. */
function mayCreate(object: Manifest, { kind, name }: Pick<Manifest, "kind" | "name">): boolean {
  if (kind !== "Secret" && kind !== "ConfigMap") return false;
  if (object.name === name && isReplicated(object.body)) return true;
  if (toProvided(object) !== object || /^[^.]*$|\.k8s\.io\/|fluxcd/.test(object.apiVersion)) return false;
  return name.startsWith(object.name) || listStrings(object.body).some(({ text }) => text === name);
}
