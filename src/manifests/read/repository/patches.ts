import { mapValues } from "es-toolkit";
import { immutableJSONPatch } from "immutable-json-patch";
import { z } from "zod";
import { tryCall } from "../../../support/try-call.ts";
import {
  type BuiltObject,
  type Fields,
  copy,
  copyFields,
  groupOf,
  metadataOf,
  nameOf,
  namespaceOf,
} from "./objects.ts";
import { asMapping, isMapping, asText } from "../../../spec/config-tree.ts";

/** Whether the target of a patch or a replacement selects an object. Names are regular expressions. */
export function selects(selector: unknown, object: BuiltObject): boolean {
  const { group, version, kind, name, namespace, labelSelector, annotationSelector } = mapValues(
    asMapping(selector),
    (value) => asText(value),
  );
  const { labels, annotations } = metadataOf(object);
  const called = [{ name: nameOf(object), namespace: namespaceOf(object) }, ...object.formerly];
  return (
    matches(group, groupOf(object)) &&
    matches(version, asText(object.body["apiVersion"]).split("/").at(-1)) &&
    matches(kind, asText(object.body["kind"])) &&
    called.some((one) => matches(name, one.name) && matches(namespace, one.namespace ?? "default")) &&
    hasAll(labelSelector, labels) &&
    hasAll(annotationSelector, annotations)
  );
}

function matches(pattern: string | undefined, value = ""): boolean {
  if (pattern === undefined || pattern === "" || pattern === value) return true;
  return tryCall(() => new RegExp(`^(?:${pattern})$`).test(value)) ?? false;
}

/** Label selectors: a=b, a!=b, a in (b, c), a notin (b), a, !a. */
function hasAll(selector: string | undefined, found: unknown): boolean {
  const labels = isMapping(found) ? found : {};
  return (selector ?? "")
    .split(/,(?![^(]*\))/)
    .map((term) => term.trim())
    .filter((term) => term !== "")
    .every((term) => {
      const set = /^(\S+)\s+(in|notin)\s+\(([^)]*)\)$/.exec(term);
      if (set !== null) {
        const [, key = "", operator, values = ""] = set;
        const among = values.split(",").some((value) => value.trim() === asText(labels[key]));
        return operator === "in" ? among : !among;
      }
      const [, key = "", operator, value] = /^([^=!]+?)\s*(==?|!=)\s*(.*)$/.exec(term) ?? [];
      if (operator !== undefined) return (asText(labels[key]) === value) === (operator !== "!=");
      return term.startsWith("!") ? labels[term.slice(1)] === undefined : labels[term] !== undefined;
    });
}

const Operations = z.array(
  z.discriminatedUnion("op", [
    z.object({ op: z.enum(["add", "replace", "test"]), path: z.string(), value: z.unknown() }),
    z.object({ op: z.literal("remove"), path: z.string() }),
    z.object({ op: z.enum(["copy", "move"]), path: z.string(), from: z.string() }),
  ]),
);

/** Applies a JSON patch or a strategic merge. If that fails, only the real kustomize knows the result. */
export function applyPatch(object: BuiltObject, patch: unknown): void {
  object.formerly.push({ name: nameOf(object), namespace: namespaceOf(object) });
  try {
    if (isMapping(patch)) mergeInto(object, patch);
    else object.body = copyFields(immutableJSONPatch<Fields>(object.body, Operations.parse(patch)));
  } catch {
    object.isUncertain = true;
  }
}

/** Merge keys of lists in built-in kinds. All other lists are replaced. */
const KEYS: Readonly<Record<string, readonly string[]>> = {
  containers: ["name"],
  initContainers: ["name"],
  ephemeralContainers: ["name"],
  env: ["name"],
  volumes: ["name"],
  volumeMounts: ["mountPath"],
  volumeDevices: ["devicePath"],
  ports: ["containerPort", "port"],
  imagePullSecrets: ["name"],
  hostAliases: ["ip"],
  topologySpreadConstraints: ["topologyKey"],
  secrets: ["name"],
  webhooks: ["name"],
};
/** Groups whose lists kustomize knows. */
const BUILT_IN = /^(?:|apps|batch|autoscaling|policy|extensions|.+\.k8s\.io)$/;
const NOT_BUILT_IN: ReadonlySet<string> = new Set(["gateway.networking.k8s.io", "snapshot.storage.k8s.io"]);

function mergeInto(object: BuiltObject, patch: Fields): void {
  const group = groupOf(object);
  const { apiVersion, kind } = object.body;
  const { name, namespace } = metadataOf(object);
  object.body = mergeFields(object.body, patch, BUILT_IN.test(group) && !NOT_BUILT_IN.has(group));
  // A patch does not rename its target.
  const metadata = metadataOf(object);
  Object.assign(object.body, { apiVersion, kind });
  metadata["name"] = name;
  if (namespace === undefined) delete metadata["namespace"];
  else metadata["namespace"] = namespace;
}

function mergeFields(target: Fields, patch: Fields, byKeys: boolean): Fields {
  if (patch["$patch"] === "replace") return strip(patch);
  const merged: Fields = { ...target };
  for (const [key, value] of Object.entries(patch)) {
    if (key.startsWith("$")) continue;
    const before = merged[key];
    if (value === null || (isMapping(value) && value["$patch"] === "delete")) delete merged[key];
    else if (isMapping(value)) merged[key] = mergeFields(isMapping(before) ? before : {}, value, byKeys);
    else if (Array.isArray(value) && Array.isArray(before) && byKeys)
      merged[key] = mergeLists(key, before, value);
    else merged[key] = copy(value);
  }
  return merged;
}

function mergeLists(field: string, before: readonly unknown[], patch: readonly unknown[]): unknown[] {
  const items = patch.filter(isMapping);
  const key = (KEYS[field] ?? []).find((name) => items.some((item) => item[name] !== undefined));
  if (items.some((item) => item["$patch"] === "replace" && Object.keys(item).length === 1)) {
    return patch.filter((item) => !isMapping(item) || item["$patch"] === undefined).map(copy);
  }
  if (key === undefined || items.length !== patch.length) return patch.map(copy);
  // As in kustomize, the patch's items come first. Later patches may rely on that order.
  const rest: unknown[] = [...before];
  const merged: unknown[] = [];
  for (const item of items) {
    const at = rest.findIndex((one) => isMapping(one) && one[key] === item[key] && sameProtocol(one, item));
    const [known] = at < 0 ? [] : rest.splice(at, 1);
    if (item["$patch"] !== "delete")
      merged.push(isMapping(known) ? mergeFields(known, item, true) : strip(item));
  }
  return [...merged, ...rest];
}

/** DNS has port 53 twice. */
function sameProtocol(one: Fields, other: Fields): boolean {
  return (one["protocol"] ?? "TCP") === (other["protocol"] ?? "TCP");
}

function strip(value: Fields): Fields {
  return mergeFields(
    {},
    Object.fromEntries(Object.entries(value).filter(([key]) => key !== "$patch")),
    false,
  );
}
