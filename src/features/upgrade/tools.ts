import { type Versions, withVersions } from "../../spec/versions.ts";
import type { CastleContext } from "../../cluster/context/context.ts";
import { assertLabVersions } from "../../cluster/hypervisor/lab.ts";
import { openParts } from "../../cluster/tools/parts.ts";
import { loadPlatformInputs } from "../../cluster/config/platform-inputs.ts";
import { ignoreFailure } from "../../support/errors/failure.ts";
import { assertNoExtraDisks } from "../../cluster/infrastructure/data-disks.ts";
import { registerSchematics } from "../../clients/talos/image-factory.ts";
import type { CastleRun } from "../../cluster/infrastructure/castle-run.ts";
import { updateImage } from "../../cluster/infrastructure/machines.ts";
import { replaceNode } from "../nodes/replace.ts";
import { resumeCommand } from "../../cluster/infrastructure/ledger/unfinished.ts";
import { describeScale, findRemovedNodes, scaleCastle } from "../nodes/scale.ts";
import { assertFolderReplaceable } from "../../cluster/platform/gitops/plan.ts";
import { syncGuestAgent } from "../../cluster/up/rolling-update.ts";
import { findFailingChecks } from "./health.ts";
import { renderImages, renderInstallers } from "./rendered-images.ts";
import { ensureCastleParts } from "../../cluster/hypervisor/prerequisites.ts";
import { listCreations } from "../../cluster/up/effects.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import type { CastleNode } from "../../spec/castle.ts";
import { requireApi, withApiRetry, withClusterAccess } from "../../cluster/infrastructure/cluster-access.ts";
import { listLostVolumes } from "../../cluster/volumes/locations.ts";
import type { UpgradeTools } from "./options.ts";
import type { OperationRequest } from "../../lab/daemon/control-protocol.ts";

export function createUpgradeTools(context: CastleContext, backups: UpgradeTools["backups"]): UpgradeTools {
  return {
    backups,
    findFailingChecks: (run, clients) => findFailingChecks(run, clients, context.env),
    renderImages,
    renderInstallers,
    registerExtensions: async ({ castle, infrastructure, signal }) => {
      if (infrastructure.provideImages === undefined) await registerSchematics(castle, { signal });
    },
    updateImage,
    syncGuestAgent,
    replaceNode: async (run, node) => {
      await assertNoExtraDisks(run, node);
      const replacing = await withPlatform(context, run, `castle replace ${node.name} --overwrite`);
      await run.extendPlan?.([
        { kind: "delete-machine", node: node.name, temporary: true },
        ...listCreations([node]),
      ]);
      return replaceNode(replacing, node);
    },
    scale: async (run, edit) => {
      const [removed, command] = [findRemovedNodes(run, edit), resumeCommand(describeScale(run, edit))];
      const overwrite = removed.length === 0 ? "castle up --yes" : `${command} --overwrite`;
      for (const node of removed) await assertSpareEmpty(run, node, command);
      return scaleCastle(await withPlatform(context, run, overwrite), edit);
    },
    buildSystem: (versions) => buildSystem(context, versions),
  };
}

/**
 * Refuses to remove the spare worker if it has got data during the upgrade, such as a new local volume.
 * @param command for the hint: it removes the worker anyway, after a confirmation
 */
async function assertSpareEmpty(run: CastleRun, node: CastleNode, command: string): Promise<void> {
  await assertNoExtraDisks(run, node, command, { isSpare: true });
  const volumes = await withClusterAccess(run, ({ api }) =>
    withApiRetry(run, () => listLostVolumes(requireApi(run.castle.name, api), run.signal, [node.name])),
  );
  if (volumes.length === 0) return;
  throw new CastleError("volume/node-has-data", {
    message: `${node.name}, the spare worker, was not removed because it has the data of ${volumes.join(", ")}`,
    hint: `move that data, then run castle upgrade again; to discard it: ${command}`,
    details: { node: node.name, volumes },
  });
}

/**
 * Adds the platform's inputs to the run, because a replacement and a scale end with `castle up`. If this computer lacks
 * the platform's parts, `up` skips the platform, which keeps running in the cluster.
 * @param overwrite for the hint: the command that overwrites manual edits in Git, which an upgrade never does
 * @throws CastleError platform/hand-edited, lifecycle/needs-yes
 */
async function withPlatform(context: CastleContext, run: CastleRun, overwrite: string): Promise<CastleRun> {
  if (context.castle.gitops === undefined) return run;
  const extended = { ...run, platform: await loadPlatformInputs(context, false).catch(ignoreFailure) };
  await assertFolderReplaceable(extended, { command: overwrite });
  return extended;
}

/**
 * Returns the lab's node system and images for these versions. Missing parts are built first, as by `castle up`.
 * @throws CastleError lab/version, parts/…
 */
async function buildSystem(context: CastleContext, versions: Versions): Promise<OperationRequest<"system">> {
  const wanted = withVersions(context.castle, versions);
  assertLabVersions(wanted);
  await ensureCastleParts({ ...context, castle: wanted }, false);
  const parts = openParts(context, versions);
  const [path, nodeImages, images] = await Promise.all([
    parts.resolve("node-rootfs"),
    parts.resolveOptional("node-images"),
    parts.images(),
  ]);
  return { system: { version: parts.part("node-rootfs").version, path, nodeImages }, images };
}
