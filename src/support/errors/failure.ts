import { CastleError } from "./castle-error.ts";

/** Whether an error is expected, such as a rejection or a timeout. Interruptions and bugs are not. */
export function isFailure(error: unknown): error is CastleError {
  return error instanceof CastleError && error.code !== "command/interrupted";
}

/** For `.catch`, if the caller can continue without a result. @throws unexpected errors */
export function ignoreFailure(error: unknown): undefined {
  if (isFailure(error)) return undefined;
  throw error;
}

/** For `.catch`, if the Kubernetes API may be temporarily unavailable. @throws every other error */
export function ignoreUnreachableApi(error: unknown): undefined {
  if (error instanceof CastleError && error.code === "kubernetes/unreachable") return undefined;
  throw error;
}
