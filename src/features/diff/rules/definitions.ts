import {
  isTrue,
  selectMap,
  selectString,
  selectStrings,
  selectValues,
} from "../../../manifests/read/objects/fields.ts";
import type { Manifest } from "../../../manifests/read/objects/manifest.ts";
import { readDocuments } from "../../../manifests/read/objects/yaml-documents.ts";
import { listDifferences, readPath } from "./fields.ts";
import { asMapping, asList } from "../../../spec/config-tree.ts";

const specs = new WeakMap<Manifest, unknown>();

/** `readDocuments` leaves the spec of a long CRD as text. */
export function readDefinition(crd: Manifest): unknown {
  const spec = readPath(crd.body, "spec");
  if (typeof spec !== "string") return spec;
  if (!specs.has(crd)) specs.set(crd, readPath(readDocuments(spec).documents[0]?.body, "spec"));
  return specs.get(crd);
}

/** A CRD keeps its scope, its kind, and the version in which its objects are stored. */
export function compareDefinitions(before: Manifest, after: Manifest): readonly string[] {
  const [old, next] = [readDefinition(before), readDefinition(after)];
  if (old === undefined || next === undefined) return [];
  const stored = selectString(
    selectValues(old, "versions").find((one) => isTrue(one, "storage")),
    "name",
  );
  return [
    ...["scope", "names.kind"].flatMap((path) =>
      listDifferences(readPath(old, path), readPath(next, path), `spec.${path}`),
    ),
    ...(stored === undefined || selectStrings(next, "versions.name").includes(stored)
      ? []
      : ["spec.versions"]),
  ];
}

/** The changed fields of a custom resource for which its CRD has a rule such as `self == oldSelf`. */
export function findFrozenFields(
  before: Manifest,
  after: Manifest,
  definitions: readonly Manifest[],
): readonly string[] {
  const [group, version] = after.apiVersion.split("/");
  if (before.apiVersion !== after.apiVersion) return [];
  const spec = definitions
    .filter(({ name }) => name.slice(name.indexOf(".") + 1) === group)
    .filter(({ body }) => JSON.stringify(body).includes("oldSelf"))
    .map(readDefinition)
    .find((one) => selectString(one, "names.kind") === after.kind);
  const served = selectValues(spec, "versions").find((one) => selectString(one, "name") === version);
  const paths = checkRules(readPath(served, "schema.openAPIV3Schema"), before.body, after.body, "");
  return [...new Set(paths.map((path) => path.slice(1)))].filter((path) => !/^status\b/.test(path));
}

function selectChild(schema: unknown, key: string): unknown {
  return selectMap(schema, "properties")[key] ?? readPath(schema, "additionalProperties");
}

function addDefaults(schema: unknown, written: unknown): unknown {
  const value = written ?? readPath(schema, "default");
  if (Array.isArray(value)) return value.map((item) => addDefaults(readPath(schema, "items"), item));
  if (typeof value !== "object") return value;
  const keys = Object.keys({ ...selectMap(schema, "properties"), ...value });
  return Object.fromEntries(
    keys.map((key) => [key, addDefaults(selectChild(schema, key), asMapping(value)[key])]),
  );
}

const EQUALITY = /^(?:self([.\w]*)==oldSelf\1|oldSelf([.\w]*)==self\2)$/;

/** The API server evaluates such a rule only if both objects have the field. */
function checkRules(schema: unknown, before: unknown, after: unknown, path: string): readonly string[] {
  if (schema === undefined) return [];
  const [old, next] = [addDefaults(schema, before), addDefaults(schema, after)];
  if (old === undefined || next === undefined) return [];
  const differences = listDifferences(old, next, path);
  if (differences.length === 0) return [];
  const own = selectStrings(schema, "x-kubernetes-validations.rule").flatMap((rule) => {
    const match = EQUALITY.exec(rule.replaceAll(/\s/g, ""));
    const field = `${path}${match?.[1] ?? match?.[2]}`;
    return match !== null && differences.some((one) => `${one}.`.startsWith(`${field}.`)) ? [field] : [];
  });
  const keys = selectStrings(schema, "x-kubernetes-list-map-keys");
  const items = (keys.length === 0 ? [] : asList(next)).flatMap((item) => {
    const earlier = asList(old).find((one) =>
      keys.every((key) => asMapping(one)[key] === asMapping(item)[key]),
    );
    return checkRules(readPath(schema, "items"), earlier, item, path);
  });
  const fields = Object.entries(asMapping(next)).flatMap(([key, value]) =>
    checkRules(selectChild(schema, key), asMapping(old)[key], value, `${path}.${key}`),
  );
  return [...own, ...items, ...fields];
}
