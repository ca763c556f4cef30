import { isDeepStrictEqual } from "node:util";
import { z } from "zod";
import type { Finding } from "../../doctor/finding.ts";
import type { KubernetesApi } from "../../kubernetes/api.ts";
import { discoverKinds, type Kind, listObjects } from "../../kubernetes/kinds.ts";
import { type KubernetesObject, objectName } from "../../kubernetes/object.ts";
import { unexpectedResponseError } from "../../kubernetes/read-resource.ts";
import { mapLimit } from "../../support/map-limit.ts";

/** An object as its author would write it: without status, and without what the API server adds. */
export interface DeclaredObject extends KubernetesObject {
  readonly metadata: KubernetesObject["metadata"] & Readonly<Record<string, unknown>>;
  readonly [field: string]: unknown;
}

export interface ClusterContent {
  /** What somebody has declared, and not what controllers made of it, by kind, namespace and name. */
  readonly objects: ReadonlyMap<string, DeclaredObject>;
  /** The others of the same kinds as well. */
  readonly all: ReadonlyMap<string, DeclaredObject>;
  /** The versions in which clients wrote each object, by the same keys. */
  readonly writtenAs: ReadonlyMap<string, ReadonlySet<string>>;
}

const PARALLEL_CALLS = 4;

/** What Kubernetes, Cilium and Calico write by themselves, all the time or at an upgrade. */
const OWN_KINDS: ReadonlySet<string> = new Set([
  "APIService",
  "BlockAffinity",
  "CSINode",
  "CertificateSigningRequest",
  "CiliumEndpointSlice",
  "CiliumIdentity",
  "ComponentStatus",
  "ControllerRevision",
  "EndpointSlice",
  "Endpoints",
  "Event",
  "FlowSchema",
  "IPAMBlock",
  "IPAMHandle",
  "IPAddress",
  "Lease",
  "LeaseCandidate",
  "Node",
  "PriorityLevelConfiguration",
  "ReplicaSet",
  "ResourceSlice",
  "ServiceCIDR",
  "VolumeAttachment",
]);
const OWN_NAMESPACES: ReadonlySet<string> = new Set(["kube-system", "kube-public", "kube-node-lease"]);
const OWN_NAME = /^system[:-]/;
const BOOTSTRAPPED = "kubernetes.io/bootstrapping";
/** Talos brings kube-proxy, CoreDNS and flannel to the new version, with their roles. */
const TALOS = /^talos/;
/** Who changes what Talos and Kubernetes brought: then it is that person's as well. */
const PEOPLE = /^(?:kubectl|kustomize-controller|helm|argocd|k9s|Mozilla)/;

const objectShape = z.looseObject({
  metadata: z.looseObject({
    name: z.string(),
    namespace: z.string().optional(),
    labels: z.record(z.string(), z.string()).optional(),
    annotations: z.record(z.string(), z.string()).optional(),
    ownerReferences: z.array(z.unknown()).optional(),
    managedFields: z
      .array(
        z.object({
          manager: z.string().optional(),
          apiVersion: z.string().optional(),
          subresource: z.string().optional(),
        }),
      )
      .default([]),
  }),
});
const listShape = z.object({ items: z.array(objectShape).nullable() });

export async function readContent(api: KubernetesApi, signal: AbortSignal): Promise<ClusterContent> {
  const kinds = (await discoverKinds(api, signal)).filter(({ kind }) => !OWN_KINDS.has(kind));
  const all = new Map<string, DeclaredObject>();
  const objects = new Map<string, DeclaredObject>();
  const writtenAs = new Map<string, ReadonlySet<string>>();
  const lists = await mapLimit(kinds, PARALLEL_CALLS, (kind) => readKind(api, kind, signal));
  for (const { object, isDeclared, versions } of lists.flat()) {
    all.set(objectName(object), object);
    if (!isDeclared) continue;
    objects.set(objectName(object), object);
    writtenAs.set(objectName(object), versions);
  }
  return { objects, all, writtenAs };
}

async function readKind(api: KubernetesApi, listed: Kind, signal: AbortSignal) {
  const { path, kind } = listed;
  const { apiVersion, ...answer } = await listObjects(api, listed, { signal });
  // A definition without a single served version, or one that was deleted meanwhile.
  if (answer.status === 404) return [];
  if (answer.status !== 200) throw unexpectedResponseError(path, answer);
  const items = listShape.parse(answer.body).items ?? [];
  return items.map((item) => ({
    object: toDeclared(item, { kind, apiVersion }),
    isDeclared: isDeclared(item),
    versions: new Set(
      item.metadata.managedFields.flatMap(({ apiVersion: version, subresource }) =>
        version === undefined || subresource !== undefined ? [] : [version],
      ),
    ),
  }));
}

type Item = z.infer<typeof objectShape>;

function isDeclared({ metadata }: Item): boolean {
  const { name, namespace = "", labels = {}, ownerReferences = [], managedFields } = metadata;
  if (ownerReferences.length > 0 || OWN_NAME.test(name) || BOOTSTRAPPED in labels) return false;
  const managers = managedFields.map(({ manager = "" }) => manager);
  const isOwn =
    OWN_NAMESPACES.has(namespace) ||
    OWN_NAMESPACES.has(name) ||
    managers.some((manager) => TALOS.test(manager));
  return !isOwn || managers.some((manager) => PEOPLE.test(manager));
}

/** Controllers count and date in these. */
const COUNTERS = /^(?:deployment|deprecated\.daemonset)\./;

function toDeclared(
  { metadata, ...content }: Item,
  identity: Pick<DeclaredObject, "apiVersion" | "kind">,
): DeclaredObject {
  const { status: _, ...declared } = content;
  const { name, namespace, labels, annotations = {} } = metadata;
  return {
    ...declared,
    ...identity,
    metadata: {
      name,
      ...(namespace === undefined ? {} : { namespace }),
      ...(labels === undefined ? {} : { labels }),
      annotations: Object.fromEntries(Object.entries(annotations).filter(([key]) => !COUNTERS.test(key))),
    },
  };
}

/** What an upgrade has taken away or changed by itself. */
export function findChangedObjects(before: ClusterContent, after: ClusterContent): readonly Finding[] {
  return [...before.objects].flatMap(([name, object]): readonly Finding[] => {
    const now = after.all.get(name);
    if (now === undefined)
      return [{ severity: "critical", object: name, message: "it is missing after the upgrade" }];
    // Two versions of an API show the same object with other fields.
    if (now.apiVersion !== object.apiVersion || isDeepStrictEqual(now, object)) return [];
    const message = `the upgrade itself changes ${findDifferences(object, now).join(" and ")}`;
    return [{ severity: "warning", object: name, message }];
  });
}

/** Deeper, a path is no help any more. */
const MAX_DEPTH = 4;

/** The fields that differ, as paths. */
function findDifferences(one: unknown, other: unknown, depth = 0): readonly string[] {
  if (isDeepStrictEqual(one, other)) return [];
  if (!isFields(one) || !isFields(other) || depth === MAX_DEPTH) return [""];
  const keys = [...new Set([...Object.keys(one), ...Object.keys(other)])];
  return keys.flatMap((key) =>
    findDifferences(one[key], other[key], depth + 1).map((path) => (path === "" ? key : `${key}.${path}`)),
  );
}

function isFields(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}
