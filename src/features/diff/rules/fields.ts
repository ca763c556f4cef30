import { selectMap } from "../../../manifests/read/objects/fields.ts";
import type { Manifest } from "../../../manifests/read/objects/manifest.ts";
import type { Fields } from "../../../manifests/read/repository/objects.ts";
import { parseQuantity } from "../../../manifests/read/schema/formats.ts";
import { asList, asMapping, asText, getAt, isMapping } from "../../../spec/config-tree.ts";

/** KIND.GROUP, or KIND in the core group. */
export function qualifyKind({ apiVersion, kind }: Manifest): string {
  return apiVersion.includes("/") ? `${kind}.${apiVersion.split("/")[0]}` : kind;
}

/** The value at a dotted path. Unlike `selectValues`, it leaves lists as they are. */
export function readPath(value: unknown, path: string): unknown {
  return getAt(value, path) ?? undefined;
}

export function readAnnotation({ body }: Manifest, name: string): string {
  return asText(selectMap(body, "metadata.annotations")[name]);
}

/** The entries of a ConfigMap or Secret, however they are encoded. */
export function readEntries({ kind, body }: Manifest): Fields {
  const [plain, encoded] = kind === "Secret" ? ["stringData", "data"] : ["data", "binaryData"];
  const decode = (path: string, encoding: BufferEncoding) =>
    Object.entries(selectMap(body, path)).map(([key, value]): [string, string] => {
      const text = asText(value);
      return [key, isUnknown(text) ? text : Buffer.from(text, encoding).toString("latin1")];
    });
  return Object.fromEntries([...decode(encoded, "base64"), ...decode(plain, "utf8")]);
}

/** Narrower than `isVariable`, because `$NAME` and `$(NAME)` in a container's command reach the cluster as they are. */
const UNKNOWN = /\$\{[^${}]*\}|<path:[^<>]*>|^ENC\[.*/g;

/** Whether only the cluster knows the final value. */
export function isUnknown(value: unknown): boolean {
  return asText(value).search(UNKNOWN) >= 0;
}

function mayBeEqual(before: string, after: string): boolean {
  if (String(before.match(UNKNOWN)) === String(after.match(UNKNOWN))) return before === after;
  const [one, other] = [before.split(UNKNOWN), after.split(UNKNOWN)];
  const [start = "", otherStart = "", end = "", otherEnd = ""] = [one[0], other[0], one.at(-1), other.at(-1)];
  return (
    (start.startsWith(otherStart) || otherStart.startsWith(start)) &&
    (end.endsWith(otherEnd) || otherEnd.endsWith(end))
  );
}

/** What the API server stores for an omitted field, by the end of its path. */
const DEFAULTS: readonly (readonly [RegExp, unknown])[] = [
  [/\.volumeMode$/, "Filesystem"],
  [/\.podManagementPolicy$/, "OrderedReady"],
  [/\.completionMode$/, "NonIndexed"],
  [/\.completions$/, 1],
  [/^reclaimPolicy$/, "Delete"],
  [/^volumeBindingMode$/, "Immediate"],
  [/^type$/, "Opaque"],
  [/^preemptionPolicy$/, "PreemptLowerPriority"],
  [/^roleRef\.apiGroup$/, "rbac.authorization.k8s.io"],
  [/\.attachRequired$/, true],
  [/\.volumeLifecycleModes$/, "Persistent"],
  [/\.(volumeClaimTemplates|fieldRef)\.apiVersion$/, "v1"],
  [/\.volumeClaimTemplates\.kind$/, "PersistentVolumeClaim"],
  [/\.status\.phase$/, "Pending"],
  [/^spec\.enableServiceLinks$/, true],
  [/\.allocationMode$/, "ExactCount"],
  [/\.devices\.requests\.(\w+\.)?count$/, 1],
  [/\.iscsiInterface$/, "default"],
  [/spec\.restartPolicy$/, "Always"],
  [/\.dnsPolicy$/, "ClusterFirst"],
  [/\.schedulerName$/, "default-scheduler"],
  [/spec\.terminationGracePeriodSeconds$/, 30],
  [/\.terminationMessagePath$/, "/dev/termination-log"],
  [/\.terminationMessagePolicy$/, "File"],
  [/\.protocol$/, "TCP"],
  [/\.defaultMode$/, 0o644],
  [/\.httpGet\.scheme$/, "HTTP"],
  [/\.httpGet\.path$/, "/"],
  [/Probe\.initialDelaySeconds$/, 0],
  [/Probe\.(timeoutSeconds|successThreshold)$/, 1],
  [/Probe\.periodSeconds$/, 10],
  [/Probe\.failureThreshold$/, 3],
  [/\.(readOnly|host(Network|PID|IPC)|stdin|tty)$/, false],
  [/\.(value|type|fsType|subPath|apiGroup|(service|serviceAccount|priorityClass|node|volume)Name)$/, ""],
];

function isDefault(value: unknown, path: string, parent: unknown): boolean {
  if (value === undefined || value === null) return true;
  if (path.endsWith(".imagePullPolicy")) {
    const isLatest = /:latest(@|$)|(^|\/)[^:/]+$/.test(asText(asMapping(parent)["image"]));
    return value === (isLatest ? "Always" : "IfNotPresent");
  }
  return DEFAULTS.some(([pattern, usual]) => value === usual && pattern.test(path));
}

function isSame(before: unknown, after: unknown, path: string): boolean {
  if (before === undefined || after === undefined) return isUnknown(before ?? after);
  if (/\.(requests|limits|sizeLimit)\b/.test(path) && parseQuantity(before) === parseQuantity(after))
    return true;
  return mayBeEqual(asText(before), asText(after));
}

/**
 * The paths, without list indexes, at which the API server would certainly store different values.
 * @param path where the two values are in their objects
 */
export function listDifferences(
  before: unknown,
  after: unknown,
  path: string,
  parents: readonly unknown[] = [],
): readonly string[] {
  if (before === after) return [];
  const both = [before, after];
  if (both.some((one) => typeof one === "object") && both.some(isUnknown)) return [];
  if (both.some(Array.isArray)) {
    const [one, other] = [asList(before), asList(after)];
    const paths = (one.length > other.length ? one : other).flatMap((_, index) =>
      listDifferences(one[index], other[index], path),
    );
    return paths.length > 0 && one.length !== other.length ? [path] : [...new Set(paths)];
  }
  if (both.some(isMapping)) {
    const [one, other] = [asMapping(before), asMapping(after)];
    return Object.keys({ ...one, ...other }).flatMap((key) =>
      listDifferences(one[key], other[key], `${path}.${key}`, both),
    );
  }
  const areDefaults = both.every((value, index) => isDefault(value, path, parents[index]));
  return areDefaults || isSame(before ?? undefined, after ?? undefined, path) ? [] : [path];
}

/** `listDifferences` for one field of an object. */
export function compareField(before: Manifest, after: Manifest, path: string): readonly string[] {
  return listDifferences(readPath(before.body, path), readPath(after.body, path), path);
}
