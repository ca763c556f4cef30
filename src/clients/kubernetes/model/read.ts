import { z } from "zod";
import type { KubernetesApi } from "../api.ts";
import { changeIfExists, METADATA_ONLY, readIfExists, readResource } from "../read-resource.ts";
import {
  type KindLocation,
  listPath,
  type ObjectKey,
  objectPath,
  type ResourceKind,
  type Selection,
} from "./kind.ts";
import { listOf, objectShape, type Metadata } from "./meta.ts";

// Each of these throws CastleError kubernetes/refused, kubernetes/unreachable or command/interrupted.

export type Api = Pick<KubernetesApi, "call">;

interface CallOptions {
  readonly signal: AbortSignal | undefined;
  /** Milliseconds. */
  readonly timeout?: number;
}

/** Reads an object that must exist. */
export function get<T>(api: Api, kind: ResourceKind<T>, key: ObjectKey & CallOptions): Promise<T> {
  return readResource(api, { ...toCall(objectPath(kind, key), key), shape: kind.shape });
}

/** Reads an object, or returns undefined if it does not exist. */
export function find<T>(
  api: Api,
  kind: ResourceKind<T>,
  key: ObjectKey & CallOptions,
): Promise<T | undefined> {
  return readIfExists(api, { ...toCall(objectPath(kind, key), key), shape: kind.shape });
}

/** Like `find`, but also returns undefined if the API server denies or fails the request. */
export async function tryFind<T>(
  api: Api,
  kind: ResourceKind<T>,
  key: ObjectKey & CallOptions,
): Promise<T | undefined> {
  const { status, body } = await api.call(toCall(objectPath(kind, key), key));
  return status === 200 ? kind.shape.safeParse(body).data : undefined;
}

export async function list<T>(api: Api, kind: ResourceKind<T>, query: Selection & CallOptions): Promise<T[]> {
  const call = toCall(listPath(kind, query), query);
  return parseItems(kind.shape, await readResource(api, { ...call, shape: listShape }));
}

/** Lists a custom resource, or returns undefined if the cluster does not have its definition. */
export async function listIfServed<T>(
  api: Api,
  kind: ResourceKind<T>,
  query: Selection & CallOptions,
): Promise<T[] | undefined> {
  const found = await readIfExists(api, { ...toCall(listPath(kind, query), query), shape: listShape });
  return found && parseItems(kind.shape, found);
}

/** Like `list`, but returns undefined if the API server denies or fails the request. */
export async function tryList<T>(
  api: Api,
  kind: ResourceKind<T>,
  query: Selection & CallOptions,
): Promise<T[] | undefined> {
  const { status, body } = await api.call(toCall(listPath(kind, query), query));
  const found = status === 200 ? listShape.safeParse(body).data : undefined;
  return found && parseItems(kind.shape, found);
}

export interface ObjectHeader {
  readonly metadata: Metadata;
}

/** Lists objects without their content, which may be large or secret. */
export async function listMetadata(
  api: Api,
  kind: KindLocation,
  query: Selection & CallOptions,
): Promise<readonly ObjectHeader[]> {
  const call = { ...toCall(listPath(kind, query), query), accept: METADATA_ONLY };
  return parseItems(objectShape, await readResource(api, { ...call, shape: listShape }));
}

/** Deletes an object that may be gone already. */
export function remove(api: Api, kind: ResourceKind, key: ObjectKey & CallOptions): Promise<void> {
  return changeIfExists(api, { ...toCall(objectPath(kind, key), key), method: "DELETE" });
}

const versionShape = z.object({ gitVersion: z.string() });

/** The API server's own version, with the leading v. */
export async function readServerVersion(api: Api, options: CallOptions): Promise<string> {
  return (await readResource(api, { ...toCall("/version", options), shape: versionShape })).gitVersion;
}

/** One schema for all lists, because zod compiles each new one. */
const listShape = z.object({ items: listOf(z.unknown()) });

function parseItems<T>(shape: z.ZodType<T>, { items }: z.infer<typeof listShape>): T[] {
  return items.map((item) => shape.parse(item));
}

function toCall(path: string, { signal, timeout }: CallOptions) {
  return { path, signal, ...(timeout === undefined ? {} : { timeout }) };
}
