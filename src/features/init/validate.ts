import type { CastleContext } from "../../cluster/context/context.ts";
import {
  assertVersionsUsable,
  validateBackupLocation,
  validateConfigsIfPossible,
} from "../../cluster/config/validate-configs.ts";
import { assertValuesSet } from "../../spec/locked-files.ts";
import { warnings, type SpecWarning } from "../../spec/warnings.ts";

/**
 * Checks castle.yaml and the machine configurations that it renders, without a cluster.
 * @returns the warnings
 * @throws CastleError spec/…
 */
export async function validateCastle(context: CastleContext): Promise<readonly SpecWarning[]> {
  assertVersionsUsable(context);
  assertValuesSet(context.castle);
  return [
    ...warnings(context.castle),
    ...validateBackupLocation(context),
    ...(await validateConfigsIfPossible(context)),
  ];
}
