import { uniqBy } from "es-toolkit";
import { chooseCopy } from "../../cluster/backup/files/choose-copy.ts";
import type { StoredCopy } from "../../cluster/backup/files/copies.ts";
import { endLoss, listLost, nameData } from "../../cluster/backup/files/data-loss.ts";
import type { RetentionPlan } from "../../cluster/backup/files/retention.ts";
import type { ReadBackups } from "../../cluster/backup/find-backups.ts";
import { isLab } from "../../formats/backup/origin.ts";
import { CastleError } from "../../support/errors/castle-error.ts";

export interface Release {
  /** The snapshots that retention was keeping, and no longer does. */
  readonly released: readonly StoredCopy[];
  readonly plan: RetentionPlan;
}

/**
 * Gives up a claim's earlier snapshots, and its last one too if the cluster no longer has the claim. They then expire with
 * their backups. Of another lineage, only those whose backups are gone are deleted, as after a move.
 * @throws CastleError volume/not-found, command/usage
 */
export function planRelease(
  name: string,
  { reader, backups, copies }: ReadBackups,
  planWith: (copies: readonly StoredCopy[]) => RetentionPlan,
): Release {
  const isOwn = ({ origin }: StoredCopy) => origin?.lineage === reader.lineage;
  const names = new Set(backups.map((backup) => backup.name));
  const orphans = copies.filter(
    (copy) =>
      !isOwn(copy) &&
      !names.has(copy.backup) &&
      !copy.isRenamed &&
      copy.origin !== undefined &&
      reader.clusters.includes(copy.origin.cluster) &&
      isLab(copy.origin) === isLab(reader),
  );
  const claims = uniqBy(copies.filter(isOwn), nameData).flatMap(
    (copy) => chooseCopy(copies, reader, copy) ?? [],
  );
  const { held = [], missing = [] } =
    backups.find(({ origin }) => origin?.lineage === reader.lineage)?.volumes ?? {};
  const exists = (copy: StoredCopy) =>
    held.some((one) => nameData(one) === nameData(copy)) ||
    missing.some(({ claim, node }) => (claim === undefined ? node === copy.node : claim === copy.claim));
  const current = new Set(claims.flatMap(({ current: copy }) => (exists(copy) ? copy.snapshot : [])));
  const kept = [...claims.flatMap(({ lost }) => lost ?? []), ...planWith(copies).kept, ...orphans];
  const released = selectNamed(
    uniqBy(kept, ({ snapshot }) => snapshot).filter(({ snapshot }) => !current.has(snapshot)),
    name,
  );
  const data = new Set(released.map(nameData));
  const isReleased = (copy: StoredCopy) => data.has(nameData(copy)) && !current.has(copy.snapshot);
  const plan = planWith(
    copies.map((copy) => (isOwn(copy) && isReleased(copy) ? { ...copy, decision: "released" } : copy)),
  );
  const deleted = orphans.filter(isReleased);
  // The former hosts' cluster may still need its snapshot, so only this one's report ends.
  const end = (copy: StoredCopy): StoredCopy =>
    copy.origin?.hypervisor === reader.hypervisor
      ? { ...copy, decision: "released" }
      : endLoss(copy, reader.lineage);
  const lost = claims.flatMap(({ history }) => listLost(history));
  const ended = lost.filter((copy) => !isOwn(copy) && isReleased(copy) && !deleted.includes(copy)).map(end);
  return {
    released,
    plan: {
      ...plan,
      records: [...plan.records, ...ended],
      dropped: [...plan.dropped, ...deleted],
      expired: [...plan.expired, ...deleted.map(({ snapshot }) => snapshot)],
    },
  };
}

function selectNamed(kept: readonly StoredCopy[], name: string): readonly StoredCopy[] {
  const found = kept.filter(({ claim }) => claim === name || claim.endsWith(`/${name}`));
  const { size } = new Set(found.map(({ claim }) => claim));
  if (size === 1) return kept.filter((copy) => found.some((one) => nameData(one) === nameData(copy)));
  const claims = [...new Set((size === 0 ? kept : found).map(({ claim }) => claim))].join(", ");
  throw new CastleError(size === 0 ? "volume/not-found" : "command/usage", {
    message:
      size === 0
        ? `No snapshot of ${JSON.stringify(name)} is kept beyond its backup${claims && `, only of ${claims}`}`
        : `Several claims are named ${name}: ${claims}`,
    hint: "castle backup list shows the kept snapshots; --release takes NAMESPACE/CLAIM",
  });
}
