import { z } from "zod";
import { CastleError } from "../../../support/errors/castle-error.ts";
import type { ApiResponse } from "../api.ts";
import { changeIfExists, unexpectedResponseError } from "../read-resource.ts";
import { listPath, mergePatch, type ObjectKey, objectPath, type ResourceKind } from "./kind.ts";
import { Pods } from "./pod.ts";
import type { Api } from "./read.ts";
/** Flux would take over, and then remove, the fields of a manager whose name starts with "castle". */
export const VOLUME_MANAGER = "volume-binder";
export const MANAGER_QUERY = `?fieldManager=${VOLUME_MANAGER}`;

/** @returns false if it exists already @throws CastleError kubernetes/rejected, kubernetes/unreachable */
export async function createObject(
  api: Api,
  kind: ResourceKind,
  object: {
    readonly metadata: ObjectKey & { readonly labels?: object | undefined };
    readonly spec?: unknown;
  },
  signal: AbortSignal,
): Promise<boolean> {
  const path = listPath(kind, object.metadata) + MANAGER_QUERY;
  const body = { apiVersion: kind.apiVersion, kind: kind.kind, ...object };
  const response = await api.call({ method: "POST", path, body, signal });
  if (response.status === 409) return false;
  assertAccepted(path, response);
  return true;
}

/** A merge patch. An object that is gone needs no change. @throws as `createObject` */
export async function patchObject(
  api: Api,
  kind: ResourceKind,
  key: ObjectKey & { readonly signal: AbortSignal },
  body: object,
): Promise<void> {
  const path = objectPath(kind, key) + ("status" in body ? "/status" : "") + MANAGER_QUERY;
  const response = await api.call(mergePatch(path, body, key.signal));
  if (response.status !== 404) assertAccepted(path, response);
}

/** Deletes a pod without a grace period. It may be gone already. */
export function killPod(api: Api, pod: ObjectKey, signal: AbortSignal): Promise<void> {
  const path = `${objectPath(Pods, pod)}?gracePeriodSeconds=0`;
  return changeIfExists(api, { method: "DELETE", path, signal });
}

export function assertAccepted(path: string, response: ApiResponse): void {
  const { status, body } = response;
  if (status < 300) return;
  if (![400, 403, 422].includes(status)) throw unexpectedResponseError(path, response);
  const reason = z.object({ message: z.string() }).safeParse(body).data?.message ?? `status ${status}`;
  throw new CastleError("kubernetes/rejected", {
    message: `The Kubernetes API rejected the change to ${path.replace(MANAGER_QUERY, "")}: ${reason}`,
  });
}
