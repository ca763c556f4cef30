import { z } from "zod";
import { type ErrorCode, catalogue } from "../../support/errors/catalogue.ts";
import { CastleError } from "../../support/errors/castle-error.ts";

/** A CastleError on its way from the daemon to its client. */
const serializedErrorShape = z.object({ code: z.string(), message: z.string(), hint: z.string().optional() });
type SerializedError = z.infer<typeof serializedErrorShape>;

/** @param fallbackCode the code of an error that is not castle's own */
export function serializeError(error: unknown, fallbackCode: ErrorCode): SerializedError {
  if (error instanceof CastleError) {
    const { code, message, hint } = error;
    return { code, message, ...(hint === undefined ? {} : { hint }) };
  }
  return { code: fallbackCode, message: error instanceof Error ? error.message : String(error) };
}

/** @param fallbackCode used if a daemon of another version sends an unknown code */
export function deserializeError(serialized: unknown, fallbackCode: ErrorCode): CastleError {
  const { code, message, hint } = serializedErrorShape.parse(serialized);
  return new CastleError(isErrorCode(code) ? code : fallbackCode, {
    message,
    ...(hint === undefined ? {} : { hint }),
  });
}

function isErrorCode(code: string): code is ErrorCode {
  return Object.hasOwn(catalogue, code);
}
