import { CastleError } from "./castle-error.ts";
import type { ErrorCode } from "./catalogue.ts";

/** Whether an error is expected, such as a rejection or a timeout. Interruptions and bugs are not. */
export function isFailure(error: unknown): error is CastleError {
  return error instanceof CastleError && error.code !== "command/interrupted";
}

/** For `.catch`, if the caller can continue without a result. @throws unexpected errors */
export function ignoreFailure(error: unknown): undefined {
  if (isFailure(error)) return undefined;
  throw error;
}

/** Returns a handler for `.catch` that turns one error into undefined, and throws every other. */
export function ignoreCode(code: ErrorCode): (error: unknown) => undefined {
  return (error) => {
    if (error instanceof CastleError && error.code === code) return undefined;
    throw error;
  };
}

/** For `.catch`, if the Kubernetes API may be temporarily unavailable. @throws every other error */
export const ignoreUnreachableApi = ignoreCode("kubernetes/unreachable");

/** For `.catch`, if a file or folder may not exist. @throws every other error */
export function ignoreMissingFile(error: unknown): undefined {
  if (error instanceof Error && "code" in error && error.code === "ENOENT") return undefined;
  throw error;
}
