import type { MachinePatch } from "../../spec/castle.ts";
import { readInstallerImage } from "../../talos/component-images.ts";
import { schematicId } from "../../talos/schematic.ts";
import type { LiveNode } from "./read-nodes.ts";

/** The running system decides. The image in the configuration only tells whether it comes from elsewhere. */
export function draftInstaller({
  platform,
  schematic,
  extensions,
  config,
  secureBoot,
}: LiveNode): MachinePatch {
  const repository = readInstallerImage(config.reveal())?.replace(/(:[^/@]+)?(@.*)?$/, "");
  const isPublic =
    repository === undefined || /^(factory\.talos\.dev|ghcr\.io\/siderolabs)\//.test(repository);
  const pinned = schematic === undefined || schematic === schematicId(extensions) ? undefined : schematic;
  if (isPublic || platform === "container") return { platform, schematic: pinned };
  const factory = /^(.+)\/[-\w]*installer[-\w]*\/[0-9a-f]{64}$/.exec(repository)?.[1];
  const variant = `${platform}-installer${secureBoot ? "-secureboot" : ""}`;
  const installer =
    factory === undefined || schematic === undefined ? repository : `${factory}/${variant}/${schematic}`;
  return { platform, schematic: pinned, installer };
}
