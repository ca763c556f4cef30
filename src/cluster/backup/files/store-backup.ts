import type { BackupVolumes } from "../../../formats/backup/contents.ts";
import { originFileName } from "../../../formats/backup/file-name.ts";
import type { Lineage } from "../../../formats/backup/lineage.ts";
import { placeAfter } from "../../../formats/backup/order.ts";
import type { Origin } from "../../../formats/backup/origin.ts";
import { formatSidecars } from "../../../formats/backup/sidecars.ts";
import { isFailure } from "../../../support/errors/failure.ts";
import { runStep } from "../../../support/journal/step.ts";
import type { Secret } from "../../../support/secret.ts";
import {
  applyRetention,
  checkPlan,
  type InspectRepository,
  type RetentionRun,
  warnOfKept,
} from "./apply-retention.ts";
import { type BackupDraft, sealBackup } from "./archive.ts";
import { type DataLoss, listLosses } from "./choose-copy.ts";
import { readLocation } from "./copies.ts";
import { readRecords } from "./kept-copies.ts";
import { markLosses } from "./mark-copies.ts";
import { markNewest } from "./newest-backups.ts";
import { readAs, toOrigin } from "./origin.ts";
import { planRetention } from "./retention.ts";
import { openCatalog, readFileless, readOrigins, storeVerified } from "./stored-backups.ts";

export interface StoreRun extends Omit<RetentionRun, "castle"> {
  /** The age recipients that the file is encrypted for, separated by spaces. */
  readonly recipient: string;
  readonly lineage: Lineage;
  /** Lets the cluster remember the backup. It runs before any other is deleted. */
  readonly remember: (backup: NonNullable<Lineage["last"]>) => Promise<void>;
}

export interface WrittenBackup {
  readonly name: string;
  /** As in `BackupLocation`. */
  readonly fileKey: Secret | undefined;
  readonly bytes: number;
  readonly volumes: BackupVolumes | undefined;
  /** Names of the older backups that were deleted by the retention rules. */
  readonly removed: readonly string[];
  /** The IDs of their snapshots that are not kept. */
  readonly expired: readonly string[];
  /** The claims that have lost their data. Each was reported as a warning. */
  readonly losses: readonly DataLoss[];
}

export interface NewBackup {
  readonly name: string;
  readonly draft: BackupDraft;
  readonly volumes: BackupVolumes | undefined;
  /** As in `checkPlan`. */
  readonly inspect?: InspectRepository | undefined;
}

/** Gives the backup its place in the order, and writes its file: only with that does it exist. Then older ones expire. */
export async function storeBackup(run: StoreRun, backup: NewBackup): Promise<WrittenBackup> {
  const { storage, report, recipient, lineage } = run;
  const { name, draft } = backup;
  let { volumes } = backup;
  const { castle, cluster, taken } = draft.manifest;
  const place = { storage, castle };
  const catalog = await openCatalog(storage, castle);
  const earlier = [...(await readOrigins(catalog, castle)), ...(await readRecords(storage, castle))];
  const undescribed = catalog.backups.filter((one) => !catalog.files.has(originFileName(one.name)));
  const origin = {
    ...toOrigin(cluster, lineage),
    ...placeAfter([...earlier, ...undescribed], lineage.counter),
  };
  const isReplaced = volumes?.save?.isReplaced === true;
  if (volumes !== undefined && volumes.held.length > 0 && !isReplaced) {
    const { copies } = await readLocation(place);
    volumes = {
      ...volumes,
      held: await markLosses(place, { name, taken: new Date(taken), origin, volumes }, copies),
    };
  }
  let fileKey: Secret | undefined;
  const step = { id: "keep", title: `Backup stored in ${storage.description}` };
  const { bytes } = await runStep(report, step, async () => {
    const manifest = { ...draft.manifest, volumes };
    const sealed = await sealBackup({ ...draft, manifest }, recipient, (key) => (fileKey = key));
    const isPinned = isReplaced && volumes?.held[0] !== undefined;
    for (const [file, content] of formatSidecars(name, { ...origin, isPinned }, volumes))
      await storeVerified(storage, file, content);
    await storeVerified(storage, name, sealed);
    await markNewest(place, catalog, { name, origin });
    return { bytes: sealed.byteLength, detail: name };
  });
  await run.remember({ name, counter: origin.counter, place: storage.description });
  return { name, fileKey, bytes, volumes, ...(await expireBackups({ ...run, castle }, origin, backup)) };
}

async function expireBackups(run: RetentionRun, origin: Origin, { name, inspect }: NewBackup) {
  const { report, storage, castle, retention } = run;
  const { backups, copies } = await readLocation(run);
  const losses = listLosses(copies, readAs(origin), name);
  for (const { message, hint } of losses) report({ type: "warning", message, hint });
  const planned = planRetention(backups, { lineage: origin.lineage, retention, now: run.now() }, copies);
  // The backup exists by now, so a failed check is only a warning.
  const plan = await checkPlan(planned, inspect).catch((error: unknown) => {
    if (!isFailure(error)) throw error;
    report({ type: "warning", message: error.message, hint: error.hint });
    return undefined;
  });
  if (plan === undefined) return { removed: [], expired: [], losses };
  const { removed, expired } = plan;
  warnOfKept(run, plan, await readFileless(storage, castle));
  if (removed.length === 0) await applyRetention(run, plan);
  else
    await runStep(report, { id: "retention", title: "Older backups deleted" }, async () => {
      await applyRetention(run, plan);
      return { detail: `${removed.length}` };
    });
  return { removed, expired, losses };
}
