import { CastleError, type CastleErrorDetails } from "../../support/errors/castle-error.ts";

export function unreachableError(message: string, more?: Pick<CastleErrorDetails, "details">): CastleError {
  const hint = "castle status shows which machines are on";
  return new CastleError("kubernetes/unreachable", { message, hint, ...more });
}
