import { z } from "zod";
import { REGISTRY, type Keys } from "../../../clients/etcd/history.ts";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { ignoreFailure, isFailure } from "../../../support/errors/failure.ts";
import { type KubernetesApi, withApi } from "../../../clients/kubernetes/api.ts";
import { listOf, objectShape } from "../../../clients/kubernetes/model/meta.ts";
import { METADATA_ONLY } from "../../../clients/kubernetes/read-resource.ts";
import { discoverKinds, type Kind, listObjects } from "../../../clients/kubernetes/kinds.ts";
import { tryPoll } from "../../../support/poll.ts";
import type { Secret } from "../../../support/secret.ts";

/** What an API server serves from its etcd. */
export interface ServedObjects {
  readonly kinds: number;
  readonly objects: number;
  /** Kinds that it fails to list, with its response: it cannot read them from etcd. */
  readonly refused: readonly string[];
  /** Keys in etcd that are missing from the lists of their kind. */
  readonly unseen: readonly string[];
}

const listShape = z.object({ items: listOf(objectShape) });

/** Kinds that etcd stores under another name. Source: k8s.io/kubernetes, pkg/registry. */
const ETCD_PREFIXES: Readonly<Record<string, string>> = {
  nodes: "minions",
  services: "services/specs",
  endpoints: "services/endpoints",
  ingresses: "ingress",
};

/** Until then, custom resources may be left out. A server that cannot read a kind never gets ready; its list shows why. */
export function waitUntilReady(access: Secret, signal: AbortSignal): Promise<unknown> {
  return withApi(access, (api) => {
    const ask = () => api.call({ path: "/readyz", signal }).catch(ignoreFailure);
    return tryPoll(async () => (await ask())?.status === 200 || undefined, {
      interval: 250,
      timeout: 60_000,
      signal,
    });
  });
}

/**
 * Lists every kind that the API serves and looks for each key of etcd in the lists. This also tests the encryption key:
 * without it, listing Secrets fails.
 */
export async function listServedObjects(
  access: Secret,
  keys: Keys,
  signal: AbortSignal,
): Promise<ServedObjects> {
  return withApi(access, async (api) => {
    const kinds = await discoverKinds(api, signal).catch((cause: unknown) => {
      if (!isFailure(cause) || signal.aborted) throw cause;
      throw new CastleError("backup/unproven", {
        message: `The restored cluster cannot be compared: ${cause.message}`,
        cause,
      });
    });
    const refused: string[] = [];
    const unseen: string[] = [];
    let objects = 0;
    for (const kind of kinds) {
      const answer = await listKind(api, kind, signal);
      if ("refusal" in answer) {
        refused.push(`${kind.path}: ${answer.refusal}`);
        continue;
      }
      objects += answer.names.size;
      unseen.push(...keysOfKind(kind, keys).filter((key) => !answer.names.has(key)));
    }
    return { kinds: kinds.length, objects, refused, unseen: unseen.toSorted() };
  });
}

async function listKind(
  api: KubernetesApi,
  kind: Kind,
  signal: AbortSignal,
): Promise<{ readonly names: ReadonlySet<string> } | { readonly refusal: string }> {
  const { status, body } = await listObjects(api, kind, { accept: METADATA_ONLY, signal });
  const list = status === 200 ? listShape.safeParse(body).data : undefined;
  if (list === undefined) return { refusal: `status ${status}` };
  const found = list.items.map(({ metadata: { name, namespace } }) =>
    namespace === "" ? name : `${namespace}/${name}`,
  );
  return {
    names: new Set(registryPrefixes(kind).flatMap((place) => found.map((name) => `${place}${name}`))),
  };
}

function keysOfKind(kind: Kind, keys: Keys): readonly string[] {
  const places = registryPrefixes(kind);
  return [...keys.keys()].filter((key) => places.some((place) => key.startsWith(place)));
}

/** Built-in kinds are stored under their name alone, or like custom resources under group and name. */
function registryPrefixes({ group, name }: Kind): readonly string[] {
  const own = group === "" ? [] : [`${REGISTRY}${group}/${name}/`];
  const custom = group.includes(".") && !group.endsWith(".k8s.io");
  return custom ? own : [`${REGISTRY}${ETCD_PREFIXES[name] ?? name}/`, ...own];
}
