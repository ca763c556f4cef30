import type { FindingBody } from "./rule.ts";

/** What to do about a finding. */
export interface Advice {
  readonly fix: string;
  readonly command?: string;
}

/**
 * Advice that begins with a command.
 * @param rest continues the sentence, as in `suggest("castle certs", " shows why")`
 */
export function suggest(command: string, rest = ""): Advice {
  return { fix: `${command}${rest}`, command };
}

/** @param advice a string if it has no command */
export function critical(object: string, message: string, advice: Advice | string): FindingBody {
  return {
    severity: "critical",
    object,
    message,
    ...(typeof advice === "string" ? { fix: advice } : advice),
  };
}

/** @param advice a string if it has no command */
export function warning(object: string, message: string, advice: Advice | string): FindingBody {
  return { ...critical(object, message, advice), severity: "warning" };
}

/** Replaces both the finding's `fix` and its `command`. */
export function replaceAdvice({ command: _command, ...finding }: FindingBody, advice: Advice): FindingBody {
  return { ...finding, ...advice };
}
