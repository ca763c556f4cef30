import { CastleError } from "../../support/errors/castle-error.ts";
import type { CastleRun } from "./castle-run.ts";

/**
 * Asks the user to confirm a change.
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

/** Something that the GitOps repository has for the cluster, and that castle.yaml would give up. */
export interface Loss {
  readonly what: string;
  readonly otherwise: string;
  readonly onlyWarns?: boolean;
}

/**
 * Asks for each loss, or warns of it if the command may overwrite the repository.
 * @param command the command that agrees
 * @throws CastleError lifecycle/needs-yes
 */
export async function confirmLosses(
  run: Pick<CastleRun, "confirm" | "report"> & {
    readonly platform?: { readonly overwrite: boolean } | undefined;
  },
  losses: readonly (Loss | undefined)[],
  command?: string,
): Promise<void> {
  for (const { what, otherwise, onlyWarns } of losses.filter((loss) => loss !== undefined)) {
    if (onlyWarns === true || run.platform?.overwrite === true)
      run.report({ type: "warning", message: `This will ${what}` });
    else await requireAgreement(run, what, otherwise, command);
  }
}
