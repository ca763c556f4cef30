import type { ApiResponse } from "../kubernetes/api.ts";
import { mergePatch, objectPath } from "../kubernetes/model/kind.ts";
import type { Api } from "../kubernetes/model/read.ts";
import { FLUX_KINDS, type FluxKey } from "./model.ts";

/**
 * Requests that Flux reconciles an object now instead of at its next interval. The caller checks the status.
 * @param request the current time in ISO 8601, for `isHandled`
 * @param resets a HelmRelease also gets its retries back
 */
export function requestReconcile(
  api: Api,
  { kind, metadata, resets }: FluxKey & { readonly resets?: boolean },
  request: string,
  signal: AbortSignal | undefined,
): Promise<ApiResponse> {
  const reset = resets ? { "reconcile.fluxcd.io/resetAt": request } : {};
  // Flux removes the fields of every manager whose name starts with "castle".
  const path = `${objectPath(FLUX_KINDS[kind], metadata)}?fieldManager=requested-by-castle`;
  const annotations = { "reconcile.fluxcd.io/requestedAt": request, ...reset };
  return api.call(mergePatch(path, { metadata: { annotations } }, signal));
}

/** An object stores only one request. A later one, from another client, replaces ours and has the same effect. */
export function isHandled(handled: string | undefined, request: string): boolean {
  return handled === request || Date.parse(handled ?? "") >= Date.parse(request);
}
