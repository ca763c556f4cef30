import { CastleError } from "../errors/castle-error.ts";
import type { CastleRun } from "./castle-run.ts";

/**
 * Shows a change that castle does not make unasked, and asks for it.
 * @param what completes "This will …"
 * @param otherwise the harmless alternative
 * @throws CastleError lifecycle/needs-yes
 */
export async function requireAgreement(
  { confirm }: Pick<CastleRun, "confirm">,
  what: string,
  otherwise: string,
  command = "castle up --yes",
): Promise<void> {
  if ((await confirm?.(what)) === true) return;
  throw new CastleError("lifecycle/needs-yes", {
    message: `This would ${what}`,
    hint: `${otherwise}; or, to agree: ${command}`,
  });
}
