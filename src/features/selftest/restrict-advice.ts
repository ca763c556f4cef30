import { CastleError } from "../../support/errors/castle-error.ts";

/** Removes the advice that is meant for a real cluster, also from the indented hints in a list of faults. */
export function restrictAdvice({ code, message, hint = "", cause }: CastleError): CastleError {
  const safe = restrictHint(hint);
  return new CastleError(code, {
    message: message.replaceAll(/(?:\n {2}.*)+/g, restrictHint),
    cause,
    ...(safe !== "" && { hint: safe }),
  });
}

/** A command such as castle down would act on the real cluster, and the test's IDs do not come from castle.yaml. */
function restrictHint(hint: string): string {
  if (hint.includes(".vmIds")) return "\n  the self-test needs that ID, so give the guest another one";
  const clauses = hint.split("; ");
  const unsafe = clauses.findIndex((clause) => /\bcastle [a-z]/.test(clause));
  return unsafe === -1 ? hint : clauses.slice(0, unsafe).join("; ");
}
