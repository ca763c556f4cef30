import { describeExtraDisk, type ExtraDisk } from "../machines/disks.ts";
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
  if (yes && disks.length > 0)
    context.report({ type: "warning", message: `This will ${describeLoss(disks)}` });
  return confirm(context, yes, describeDeletion(what, disks));
}

export function describeDeletion(what: string, disks: readonly ExtraDisk[]): string {
  return disks.length === 0 ? what : `${what}, and ${describeLoss(disks)}`;
}

function describeLoss(disks: readonly ExtraDisk[]): string {
  return `destroy these additional disks: ${disks.map(describeExtraDisk).join(", ")}`;
}
