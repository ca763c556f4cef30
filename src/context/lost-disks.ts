import { ignoreFailure } from "../errors/failure.ts";
import { listNodesWithoutDisk } from "../infra/storage/faults.ts";
import type { CastleRun } from "../lifecycle/castle-run.ts";
import { listDataDisks } from "../lifecycle/infrastructure/data-disks.ts";
import { listStorageNodes } from "../spec/workload-nodes.ts";
import { addStoredAccess, listWithinTimeout } from "./backups.ts";
import type { CastleContext } from "./context.ts";

/** Before new data disks are created, names the volumes in backups whose disks are gone. */
export async function warnOfLostDisks(
  context: CastleContext,
  run: Pick<CastleRun, "castle" | "infrastructure" | "report" | "signal" | "store">,
): Promise<void> {
  if (listStorageNodes(run.castle).length === 0) return;
  const disks = await listDataDisks(run).catch(ignoreFailure);
  if (disks === undefined || listNodesWithoutDisk(run.castle, { disks }).length === 0) return;
  const listing = await listWithinTimeout(await addStoredAccess(context, run.store));
  if ("silent" in listing) return;
  const held = listing.backups.flatMap(({ volumes }) => volumes?.held ?? []);
  const lastNodes = new Map(held.toReversed().map(({ claim, node }) => [claim, node]));
  const claims = [...lastNodes].flatMap(([claim, last]) =>
    disks.some(({ node }) => node === last) ? [] : claim,
  );
  if (claims.length === 0) return;
  run.report({
    type: "warning",
    message: `${listing.place} has backups of ${claims.toSorted().join(", ")} from data disks that no longer exist. In a new cluster, these volumes start empty`,
    hint: "to restore one: castle volumes restore NAME",
  });
}
