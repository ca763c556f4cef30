/** Any map of a YAML document. */
export type Fields = Record<string, unknown>;

/** One object on its way through a build. */
export interface BuiltObject {
  /** Changed in place by what the build applies. */
  body: Fields;
  template?: Fields;
  appliedBy?: BuiltObject;
  /** Where it is written. Absolute. */
  readonly file: string;
  readonly line: number;
  /** As it was called before names and namespaces were changed: patches and references may still say so. */
  readonly formerly: { name: string; namespace: string | undefined }[];
}

export function isFields(value: unknown): value is Fields {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

/** The map at a key, made where there is none. */
export function fieldsAt(parent: Fields, key: string): Fields {
  const found = parent[key];
  if (isFields(found)) return found;
  const made: Fields = {};
  parent[key] = made;
  return made;
}

/** A value as text; what is none gives an empty one. */
export function textOf(value: unknown): string {
  return typeof value === "string" || typeof value === "number" || typeof value === "boolean"
    ? `${value}`
    : "";
}

export function metadataOf({ body }: Pick<BuiltObject, "body">): Fields {
  return fieldsAt(body, "metadata");
}

export function nameOf(object: BuiltObject): string {
  return textOf(metadataOf(object)["name"]);
}

export function namespaceOf(object: BuiltObject): string | undefined {
  const { namespace } = metadataOf(object);
  return typeof namespace === "string" && namespace !== "" ? namespace : undefined;
}

/** "" for the core group. */
export function groupOf({ body }: Pick<BuiltObject, "body">): string {
  const [group, version] = textOf(body["apiVersion"]).split("/");
  return version === undefined ? "" : (group ?? "");
}

/** A copy that shares nothing with the original. */
export function copy(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(copy);
  return isFields(value) ? copyFields(value) : value;
}

export function copyFields(fields: Fields): Fields {
  return Object.fromEntries(Object.entries(fields).map(([key, value]) => [key, copy(value)]));
}

/** Namespaces of their own: they lie in none. */
const CLUSTER_WIDE: ReadonlySet<string> = new Set([
  "APIService",
  "CSIDriver",
  "CSINode",
  "ClusterRole",
  "ClusterRoleBinding",
  "ComponentStatus",
  "CustomResourceDefinition",
  "FlowSchema",
  "IngressClass",
  "MutatingWebhookConfiguration",
  "Namespace",
  "Node",
  "PersistentVolume",
  "PriorityClass",
  "PriorityLevelConfiguration",
  "RuntimeClass",
  "StorageClass",
  "ValidatingAdmissionPolicy",
  "ValidatingAdmissionPolicyBinding",
  "ValidatingWebhookConfiguration",
  "VolumeAttachment",
]);

export function isClusterWide({ body }: Pick<BuiltObject, "body">): boolean {
  return CLUSTER_WIDE.has(textOf(body["kind"]));
}
