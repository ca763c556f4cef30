import type { Keys } from "../../../clients/etcd/history.ts";
import { readStoredObject } from "../../../clients/etcd/protobuf.ts";
import { STORAGE_NAMESPACE } from "../../../manifests/platform/storage/layout.ts";
import { asMapping, getAt, getList } from "../../../spec/config-tree.ts";
import { parseJson } from "../../../support/json.ts";

/** What the restored cluster no longer has. */
export interface Outdated {
  /** Names of nodes and zones. */
  readonly nodes: readonly string[];
  readonly isAddress: (address: string) => boolean;
}

/** Workloads, settings, and custom resources. Secrets are encrypted. */
const MANIFESTS =
  /^\/registry\/(deployments|statefulsets|daemonsets|cronjobs|configmaps|services(?=\/specs)|ingress|persistentvolumes|(?!\w+\.k8s\.io\/)[^/]+\.[^/]+\/[^/]+)\/(?:specs\/)?(.+)$/;
const PART_OF = "app.kubernetes.io/part-of";

/** The owner's objects in a snapshot that name an outdated node or address, as in "deployments/shop/web (10.0.0.5)". */
export function findReferences(keys: Keys, outdated: Outdated): readonly string[] {
  return [...keys].flatMap(([key, { value }]) => {
    const [, kind, id] = MANIFESTS.exec(key) ?? [];
    if (kind === undefined || id?.startsWith(`${STORAGE_NAMESPACE}/`)) return [];
    // The restore, or Longhorn itself, corrects the nodes in these.
    const nodes = /^(?:persistentvolumes|longhorn\.io\/)/.test(kind) ? [] : outdated.nodes;
    const found = listOutdated(readManifest(value), { ...outdated, nodes });
    return found.length === 0 ? [] : `${kind}/${id} (${found.join(", ")})`;
  });
}

export function listOutdated(text: string, { nodes, isAddress }: Outdated): readonly string[] {
  return [
    // In protobuf, a string follows its length.
    ...nodes.filter(
      (name) => text.includes(`"${name}"`) || text.includes(String.fromCodePoint(name.length) + name),
    ),
    ...new Set(text.match(/(?<![\d.])(?:\d{1,3}\.){3}\d{1,3}/g)?.filter(isAddress)),
  ];
}

/** Its annotations and content without its status. Empty if castle or a controller has made it. */
function readManifest(value: Buffer): string {
  const stored = readStoredObject(value);
  if (stored !== undefined) {
    const metadata = stored.message(1);
    if (metadata.record(11)[PART_OF] === "castle" || metadata.list(13).length > 0) return "";
    return [...metadata.list(12), ...stored.list(2)].map((part) => part.toString("latin1")).join("\n");
  }
  const { metadata, status: _, ...content } = asMapping(parseJson(value.toString()));
  const isMade =
    asMapping(getAt(metadata, "labels"))[PART_OF] === "castle" ||
    getList(metadata, "ownerReferences").length > 0;
  return isMade ? "" : JSON.stringify([getAt(metadata, "annotations"), content]);
}
