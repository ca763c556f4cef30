import type { CastleRun } from "../../cluster/infrastructure/castle-run.ts";
import { isHandedOver } from "../../cluster/infrastructure/adopted-machines.ts";
import { askProviders } from "../../cluster/infrastructure/providers.ts";
import type { MachineMark } from "../../clients/machines/provider.ts";
import { Secret } from "../../support/secret.ts";
import { readIntactRecord } from "../../clients/secrets/record.ts";
import { marksShape } from "../../formats/secrets/handed-over-tags.ts";

/** The tags that `castle leave` has removed. They say which machines castle created, and which devices it manages. */
export async function readSavedMarks(run: Pick<CastleRun, "store">): Promise<readonly MachineMark[]> {
  if (!(await isHandedOver(run))) return [];
  return (await readIntactRecord(run.store, "handed-over-tags", marksShape)) ?? [];
}

/** Keeps those that an interrupted run has already removed. */
export async function saveMarks(run: CastleRun): Promise<void> {
  const present = await askProviders(run, ({ manager }, own) => manager?.listMarks(own));
  const removed = (await readSavedMarks(run)).filter(({ vmid }) =>
    present.every((mark) => mark.vmid !== vmid),
  );
  await run.store.put({ "handed-over-tags": new Secret(JSON.stringify([...removed, ...present])) });
}
