import { describeExtraDisk, type ExtraDisk } from "../infra/foreign-devices.ts";
import { confirm } from "./confirm.ts";
import type { Context } from "./context.ts";

/**
 * Asks before machines are deleted, and names the extra disks that go with them: with --yes, in a warning.
 * @throws CastleError lifecycle/needs-yes
 */
export async function confirmDeletion(
  context: Context,
  yes: boolean,
  what: string,
  disks: readonly ExtraDisk[],
): Promise<void> {
  if (disks.length === 0) return confirm(context, yes, what);
  const loss = `destroy these additional disks: ${disks.map(describeExtraDisk).join(", ")}`;
  if (yes) context.report({ type: "warning", message: `This will ${loss}` });
  return confirm(context, yes, `${what}, and ${loss}`);
}
