import { z } from "zod";
import { CastleError } from "../../support/errors/castle-error.ts";
import type { ApiCall, ApiResponse, KubernetesApi } from "./api.ts";
import { unreachableError } from "./unreachable-error.ts";
import { deadWebhookError } from "./webhook-error.ts";

/** An error from the API server itself. */
const refusalShape = z.object({ kind: z.literal("Status"), message: z.string().optional() });

/** Accepts a list without the content of its objects. The server still reads and decrypts each of them. */
export const METADATA_ONLY = "application/json;as=PartialObjectMetadataList;v=v1;g=meta.k8s.io";

export interface ReadOptions<T> extends Pick<ApiCall, "path" | "accept" | "timeout"> {
  readonly shape: z.ZodType<T>;
  readonly signal: AbortSignal | undefined;
}

/**
 * Reads a resource that must exist.
 * @throws CastleError kubernetes/refused, kubernetes/unreachable, command/interrupted
 */
export async function readResource<T>(
  api: Pick<KubernetesApi, "call">,
  { path, shape, ...options }: ReadOptions<T>,
): Promise<T> {
  const answer = await api.call({ path, ...options });
  if (answer.status === 200) return shape.parse(answer.body);
  throw unexpectedResponseError(path, answer);
}

/** Reads a resource, or returns undefined if it does not exist. */
export async function readIfExists<T>(
  api: Pick<KubernetesApi, "call">,
  { path, shape, ...options }: ReadOptions<T>,
): Promise<T | undefined> {
  const answer = await api.call({ path, ...options });
  if (answer.status === 404) return undefined;
  if (answer.status === 200) return shape.parse(answer.body);
  throw unexpectedResponseError(path, answer);
}

/** Patches or deletes an object that may be gone already. */
export async function changeIfExists(api: Pick<KubernetesApi, "call">, call: ApiCall): Promise<void> {
  const response = await api.call(call);
  if (response.status >= 300 && response.status !== 404) throw unexpectedResponseError(call.path, response);
}

/**
 * An API server returns 429 or 5xx while it is starting, overloaded or waiting for an etcd leader; that counts as
 * unreachable. It returns 403 if it denies access.
 */
export function unexpectedResponseError(
  path: string,
  { status, body }: Omit<ApiResponse, "warnings">,
): CastleError {
  const { message = "no reason given" } = refusalShape.safeParse(body).data ?? {};
  const blocked = deadWebhookError(path.replace(/\?.*/, ""), message);
  if (blocked !== undefined) return blocked;
  const answer = `${status} at ${path.split("?")[0]}: ${message}`;
  if (status === 403) {
    return new CastleError("kubernetes/refused", {
      message: `The Kubernetes API denied access to this kubeconfig's user: ${answer}`,
      hint: "castle kubeconfig writes a fresh one; docs/reference/ci.md lists the permissions that other users need",
    });
  }
  return unreachableError(`The Kubernetes API does not respond: ${answer}`);
}

/** Whether an error comes from the API server itself rather than from a proxied backend. */
export function isApiServerError({ status, body }: Omit<ApiResponse, "warnings">): boolean {
  return status >= 400 && refusalShape.safeParse(body).success;
}
