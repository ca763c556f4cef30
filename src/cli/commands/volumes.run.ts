import { loadCastle } from "../../cluster/context/spec-file.ts";
import { deleteVolume, planDeletion } from "../../features/volumes/delete-volume.ts";
import { moveVolume, planMove } from "../../features/volumes/move-volume.ts";
import { checkPlacement } from "../../cluster/backup/recovery/placement.ts";
import { changeVolumes } from "../../features/volumes/change-volumes.ts";
import { formatBytes } from "../../support/format.ts";
import { formatClaim } from "../../manifests/platform/storage/layout.ts";
import type { FileFlags, OutputFlags, YesFlags } from "../flags.ts";
import { createCommand } from "../output.ts";
import { resolveNodeName } from "../../spec/node-names.ts";

interface VolumeFlags extends FileFlags, OutputFlags, YesFlags {
  readonly dryRun: boolean;
}

export const remove = createCommand(
  async (context, flags: VolumeFlags & { readonly node?: string }, name: string) => {
    const { file, dryRun } = flags;
    const castleContext = await loadCastle(context, file);
    const node = flags.node && resolveNodeName(castleContext.castle, flags.node);
    const { plan } = await changeVolumes(castleContext, flags, {
      verb: "volumes delete",
      plan: (_, overview) => {
        const deletion = planDeletion(overview, name, node);
        const { volume, folders, nodes, keepsCopy } = deletion;
        const claim = formatClaim(volume.claim);
        const bytes = folders.reduce((sum, folder) => sum + (folder.bytes ?? 0), 0);
        const content = folders.length === 0 ? "no data" : `${formatBytes(bytes)} on ${nodes.join(", ")}`;
        const what = `${keepsCopy ? "one copy of " : ""}the volume ${claim} (${content})`;
        const effects = [{ kind: keepsCopy ? "lose-volume-copy" : "lose-volume", claim } as const];
        return { ...deletion, claim, bytes, what, effects, question: `delete ${what}` };
      },
      apply: (access, deletion) => deleteVolume(access, deletion),
    });
    const { claim, bytes, nodes, what, keepsCopy } = plan;
    return {
      kind: "VolumeDeleted",
      data: { castle: castleContext.castle.name, claim, dryRun, bytes, nodes },
      text: dryRun ? `This would delete ${what}` : `Deleted ${what}${keepsCopy ? "\nNext: castle up" : ""}`,
    };
  },
);

export const move = createCommand(
  async (context, flags: VolumeFlags & { readonly to: string }, name: string) => {
    const { file, dryRun } = flags;
    const castleContext = await loadCastle(context, file);
    const to = resolveNodeName(castleContext.castle, flags.to);
    const { plan } = await changeVolumes(castleContext, flags, {
      verb: "volumes move",
      plan: async (access, overview) => {
        const planned = planMove(overview, name, to);
        const { volume, source, stopsPods } = planned;
        if (stopsPods) await checkPlacement(access, overview, { claim: volume.claim, node: to });
        const claim = formatClaim(volume.claim);
        const { node: from, bytes = 0 } = source;
        const pods = stopsPods ? volume.pods : [];
        const route =
          from === to
            ? `keep ${claim} on ${to}`
            : `move ${claim} (${formatBytes(bytes)}) from ${from} to ${to}`;
        const question =
          pods.length === 0 ? undefined : `${route}, and stop ${pods.join(", ")} during the move`;
        const effects = from === to ? [] : [{ kind: "write-volume", claim } as const];
        return { planned, claim, bytes, from, pods, route, effects, question };
      },
      apply: (access, { planned }, { home }) => moveVolume(access, planned, home.folder),
    });
    const { claim, bytes, from, pods, route, question } = plan;
    return {
      kind: "VolumeMoved",
      data: { castle: castleContext.castle.name, claim, dryRun, bytes, from, to, pods },
      text: dryRun ? `This would ${question ?? route}` : `${claim} (${formatBytes(bytes)}) is on ${to}`,
    };
  },
);
