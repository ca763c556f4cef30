import { type ErrorCode, catalogue } from "./catalogue.ts";
import type { ExitCode } from "./exit-code.ts";

/** What is wrong, and the next command or the change to make. It becomes a warning or an error. */
export interface HintedMessage {
  readonly message: string;
  readonly hint: string;
}

export interface CastleErrorDetails {
  /** What failed, on which object, what was expected and what was found. One sentence, no secret. */
  readonly message: string;
  /** The next command to run, or the change to make. */
  readonly hint?: string;
  readonly cause?: unknown;
  /** Machine-readable facts for `-o json`; never a secret. */
  readonly details?: Readonly<Record<string, unknown>>;
  /** Overrides the code's exit code. Publishing exits with the number of the stage that failed. */
  readonly exit?: ExitCode;
}

/** The only error class. It has a stable code from the catalogue, a message, and the next step. */
export class CastleError extends Error {
  readonly code: ErrorCode;
  readonly hint: string | undefined;
  readonly details: Readonly<Record<string, unknown>>;

  readonly exitCode: ExitCode;

  constructor(code: ErrorCode, { message, hint, cause, details, exit }: CastleErrorDetails) {
    super(message, cause === undefined ? undefined : { cause });
    this.name = "CastleError";
    this.code = code;
    this.hint = hint;
    this.details = details ?? {};
    this.exitCode = exit ?? catalogue[code];
  }
}
