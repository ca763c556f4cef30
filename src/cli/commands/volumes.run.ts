import { changeCastle } from "../../operations/change/change-castle.ts";
import type { CastleContext } from "../../context/context.ts";
import { loadCastle } from "../../context/spec-file.ts";
import { inspectVolumes } from "../../context/volumes.ts";
import { deleteVolume, planDeletion } from "../../lifecycle/volumes/delete-volume.ts";
import { moveVolume, planMove } from "../../lifecycle/volumes/move-volume.ts";
import { checkPlacement } from "../../lifecycle/volumes/placement.ts";
import type { VolumeAccess } from "../../lifecycle/volumes/stop-workloads.ts";
import { formatBytes } from "../../support/format.ts";
import { formatClaim } from "../../volumes/layout.ts";
import type { Overview } from "../../volumes/overview.ts";
import { confirm } from "../confirm.ts";
import type { FileFlags, OutputFlags, YesFlags } from "../flags.ts";
import { createCommand } from "../output.ts";

interface ChangeFlags extends FileFlags, OutputFlags, YesFlags {
  readonly dryRun: boolean;
}

/** Reads the volumes again under the cluster's lock: they may have changed while the user was asked. */
function changeVolumes(
  context: CastleContext,
  verb: string,
  work: (access: VolumeAccess, overview: Overview, homeFolder: string) => Promise<void>,
): Promise<void> {
  return changeCastle(context, { verb }, ({ report, signal, home }) =>
    inspectVolumes({ ...context, report, signal }, (access, overview) => work(access, overview, home.folder)),
  );
}

export const remove = createCommand(
  async (context, flags: ChangeFlags & { readonly node?: string }, name: string) => {
    const { file, yes, dryRun, node } = flags;
    const castleContext = await loadCastle(context, file);
    const { volume, folders, nodes, keepsCopy } = await inspectVolumes(castleContext, async (_, overview) =>
      planDeletion(overview, name, node),
    );
    const claim = formatClaim(volume.claim);
    const bytes = folders.reduce((sum, folder) => sum + (folder.bytes ?? 0), 0);
    const content = folders.length === 0 ? "no data" : `${formatBytes(bytes)} on ${nodes.join(", ")}`;
    const what = `${keepsCopy ? "one copy of " : ""}the volume ${claim} (${content})`;
    if (!dryRun) {
      await confirm(context, yes, `delete ${what}`);
      await changeVolumes(castleContext, "volumes delete", (access, overview) =>
        deleteVolume(access, planDeletion(overview, claim, node)),
      );
    }
    return {
      kind: "VolumeDeleted",
      data: { castle: castleContext.castle.name, claim, dryRun, bytes, nodes },
      text: dryRun ? `This would delete ${what}` : `Deleted ${what}${keepsCopy ? "\nNext: castle up" : ""}`,
    };
  },
);

export const move = createCommand(
  async (context, flags: ChangeFlags & { readonly to: string }, name: string) => {
    const { file, yes, dryRun, to } = flags;
    const castleContext = await loadCastle(context, file);
    const { volume, source, stopsPods } = await inspectVolumes(castleContext, async (access, overview) => {
      const planned = planMove(overview, name, to);
      if (planned.stopsPods)
        await checkPlacement(access, overview, { claim: planned.volume.claim, node: to });
      return planned;
    });
    const claim = formatClaim(volume.claim);
    const { node: from, bytes = 0 } = source;
    const pods = stopsPods ? volume.pods : [];
    const route =
      from === to ? `keep ${claim} on ${to}` : `move ${claim} (${formatBytes(bytes)}) from ${from} to ${to}`;
    const what = pods.length === 0 ? route : `${route}, and stop ${pods.join(", ")} during the move`;
    if (!dryRun) {
      if (pods.length > 0) await confirm(context, yes, what);
      await changeVolumes(castleContext, "volumes move", (access, overview, folder) =>
        moveVolume(access, planMove(overview, claim, to), folder),
      );
    }
    return {
      kind: "VolumeMoved",
      data: { castle: castleContext.castle.name, claim, dryRun, bytes, from, to, pods },
      text: dryRun ? `This would ${what}` : `${claim} (${formatBytes(bytes)}) is on ${to}`,
    };
  },
);
