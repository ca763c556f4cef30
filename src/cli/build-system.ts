import type { CastleContext } from "../context/context.ts";
import { assertLabVersions } from "../context/lab.ts";
import { openParts } from "../context/parts.ts";
import type { BuildSystem } from "../lifecycle/upgrade/lab-installer.ts";
import type { Versions } from "../spec/versions.ts";
import { withVersions } from "../lifecycle/upgrade/versions-edit.ts";
import type { Context } from "./context.ts";
import { ensureCastleParts } from "./prerequisites.ts";

/**
 * The lab's parts of these versions. Missing ones are built first, as by `castle up`.
 * @throws CastleError lab/version, parts/…
 */
export async function buildSystem(
  context: Context & CastleContext,
  versions: Versions,
): ReturnType<BuildSystem> {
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
