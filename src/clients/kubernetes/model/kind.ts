import { z } from "zod";
import { objectShape } from "./meta.ts";
import type { ApiCall } from "../api.ts";

/** Where the API serves a kind of objects, and the fields that castle reads from them. */
export interface ResourceKind<T = unknown> {
  /** With the group, as in manifests. */
  readonly apiVersion: string;
  readonly kind: string;
  readonly plural: string;
  readonly namespaced: boolean;
  readonly shape: z.ZodType<T>;
}

export type ObjectOf<Kind extends ResourceKind> = z.infer<Kind["shape"]>;

/** A kind whose objects have their kind's name, the usual metadata, and these fields. */
export interface DefinedKind<Kind extends string, Fields extends z.ZodRawShape> extends KindLocation {
  readonly kind: Kind;
  readonly shape: z.ZodObject<
    z.util.Extend<typeof objectShape.shape & { kind: z.ZodType<Kind> }, z.util.Writeable<Fields>>
  >;
}

/** @param fields those besides `kind` and `metadata` */
export function defineKind<const Kind extends string, Fields extends z.ZodRawShape>(
  apiVersion: string,
  kind: Kind,
  fields: Fields,
  { namespaced = true } = {},
): DefinedKind<Kind, Fields> {
  const plural = `${kind
    .toLowerCase()
    .replace(/s$/, "se")
    .replace(/(?<![aeiou])y$/, "ie")}s`;
  // The items of a list do not name their kind.
  const named = z.optional(z.unknown()).transform((): Kind => kind);
  const shape = z.object({ ...objectShape.shape, kind: named }).extend(fields);
  return { apiVersion, kind, plural, namespaced, shape };
}

export const CLUSTER_WIDE = { namespaced: false } as const;

export interface Selection {
  /** By default all namespaces. */
  readonly namespace?: string | undefined;
  readonly labelSelector?: string | undefined;
  readonly fieldSelector?: string | undefined;
}

export interface ObjectKey {
  /** Ignored for a cluster-wide kind. */
  readonly namespace?: string | undefined;
  readonly name: string;
}

export function groupPath(apiVersion: string): string {
  return apiVersion.includes("/") ? `/apis/${apiVersion}` : `/api/${apiVersion}`;
}

export type KindLocation = Pick<ResourceKind, "apiVersion" | "plural" | "namespaced">;

export function listPath(
  kind: KindLocation,
  { namespace, labelSelector, fieldSelector }: Selection = {},
): string {
  const scope = kind.namespaced && namespace !== undefined ? `/namespaces/${namespace}` : "";
  const query = Object.entries({ labelSelector, fieldSelector })
    .flatMap(([key, value]) => (value === undefined ? [] : `${key}=${encodeURIComponent(value)}`))
    .join("&");
  return `${groupPath(kind.apiVersion)}${scope}/${kind.plural}${query === "" ? "" : `?${query}`}`;
}

export function objectPath(kind: KindLocation, { namespace = "default", name }: ObjectKey): string {
  return `${listPath(kind, { namespace })}/${name}`;
}

/** The request for a JSON merge patch, in which null removes a field. */
export function mergePatch(path: string, body: object, signal: AbortSignal | undefined): ApiCall {
  return { method: "PATCH", contentType: "application/merge-patch+json", path, body, signal } as const;
}
