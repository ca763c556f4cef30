import type { Adoption, Castle, CastleNode } from "../../spec/castle.ts";
import { getAt, getList, getMapping } from "../../spec/config-tree.ts";
import { isPrivateArg, listOwnArgs, nameArg, splitArgs } from "../../spec/kernel-args.ts";
import { toSuccessor } from "../../spec/successor.ts";
import { readInstallerImage } from "../../clients/talos/component-images.ts";
import { splitDocuments } from "../../clients/talos/config-text.ts";
import { findMissingArgs } from "../../clients/talos/install-config.ts";
import { type LiveImage, parseSchematic } from "../../clients/talos/read-image.ts";
import { describeImage, describeInstaller, schematicId } from "../../clients/talos/schematic.ts";
import type { LiveNode } from "./read-nodes.ts";

type ImageSource = LiveImage & Pick<LiveNode, "platform" | "config" | "secureBoot">;

/** The keys of a node's entry in `adopted` that describe its image. */
export function draftInstaller(
  live: ImageSource,
): Pick<Adoption, "platform" | "schematic" | "installer" | "kernelArgs" | "extraKernelArgs" | "unlisted"> {
  const { platform, schematic, extensions, overlay } = live;
  const content = parseSchematic(live.schematicText?.reveal());
  const ofImage = splitArgs(getList(content, "customization.extraKernelArgs").join(" "));
  const extra = listArgsBesides(live, ofImage);
  const kernelArgs = ofImage.filter(isStorable);
  const isPinned = schematic !== undefined && schematic !== schematicId(extensions, kernelArgs, overlay);
  const unlisted = new Set([
    ...[...ofImage, ...extra].filter((argument) => !isStorable(argument)).map(nameArg),
    ...Object.keys(getMapping(content, "customization")).filter(
      (key) => !/^(extraKernelArgs|systemExtensions)$/.test(key),
    ),
    ...(getAt(content, "overlay.options") === undefined ? [] : ["overlay"]),
  ]);
  // An empty list says that there are none, where castle would otherwise have to guess.
  const hasExtra = extra.some(isStorable) || (live.commandLine && listConfiguredArgs(live).length > 0);
  return {
    platform,
    schematic: isPinned ? schematic : undefined,
    installer: findOwnInstaller(live),
    kernelArgs: kernelArgs.length > 0 || (isPinned && content !== undefined) ? kernelArgs : undefined,
    extraKernelArgs: hasExtra ? extra.filter(isStorable) : undefined,
    unlisted: unlisted.size > 0 ? [...unlisted] : undefined,
  };
}

/** What the owner has to know about the image of a new machine. */
export function listImageNotes(castle: Castle, node: CastleNode, live: ImageSource): readonly string[] {
  const { schematic, installer, kernelArgs, unlisted = [] } = node.adopted ?? {};
  const image = describeImage(castle, node);
  const next = describeInstaller(castle, toSuccessor(castle, node));
  const isRebuilt = image.schematic !== schematic;
  const commandLine = live.commandLine?.reveal();
  const unused = commandLine === undefined ? [] : findMissingArgs(commandLine, listConfiguredArgs(live));
  const content = parseSchematic(live.schematicText?.reveal());
  const exposed = splitArgs(getList(content, "customization.extraKernelArgs").join(" ")).filter(isPrivateArg);
  return [
    schematic !== undefined &&
      kernelArgs === undefined &&
      isRebuilt &&
      "its schematic cannot be read, so a new machine boots with the extensions and kernel arguments that the node shows",
    installer !== undefined &&
      `has its own installer; a new machine runs the Image Factory's image${next.installer ? " until its next upgrade" : ""}`,
    unlisted.length > 0 && isRebuilt && `a new machine would boot without ${unlisted.join(", ")}`,
    exposed.length > 0 &&
      `its schematic has ${exposed.map(nameArg).join(", ")}, which the factory shows to anyone who knows the ID in castle.yaml; keep the repository private`,
    unused.length > 0 &&
      `runs without ${unused.map((one) => (isStorable(one) ? one : nameArg(one))).join(" ")} from machine.install.extraKernelArgs; to use such arguments, move them to talos.kernelArgs`,
    image.meta !== undefined &&
      "a new machine has its address, gateway, and name servers in its image, so creating it sends them to the Image Factory",
  ].filter((note) => note !== false);
}

function isStorable(argument: string): boolean {
  return !isPrivateArg(argument) && /^[!-~]{1,2048}$/.test(argument);
}

function listConfiguredArgs({ config }: ImageSource): readonly string[] {
  const documents = splitDocuments(config.reveal());
  return splitArgs(documents.flatMap((one) => getList(one, "machine.install.extraKernelArgs")).join(" "));
}

/** The arguments in effect that come from the configuration or from an earlier installation. */
function listArgsBesides(live: ImageSource, ofImage: readonly string[]): readonly string[] {
  const commandLine = live.commandLine?.reveal();
  if (commandLine === undefined) return [];
  const configured = listConfiguredArgs(live);
  // An overlay adds arguments of its own.
  const own = listOwnArgs(commandLine, live.platform).filter(
    (one) => !live.overlay || configured.includes(one),
  );
  const defaults = splitArgs(commandLine).filter((one) => !own.includes(one));
  const removals = configured.filter(
    (one) =>
      one.startsWith("-") && !defaults.some((kept) => one === `-${kept}` || one === `-${nameArg(kept)}`),
  );
  const setsConsole = ofImage.some((one) => nameArg(one) === "console");
  return [...removals, ...own].filter(
    (one) => !ofImage.includes(one) && !(setsConsole && /^console=tty[01]$/.test(one)),
  );
}

/** The running system decides. The image in the configuration only tells whether it comes from elsewhere. */
function findOwnInstaller({ platform, schematic, config, secureBoot }: ImageSource): string | undefined {
  const repository = readInstallerImage(config.reveal())?.replace(/(:[^/@]+)?(@.*)?$/, "");
  if (repository === undefined || platform === "container") return undefined;
  if (/^(factory\.talos\.dev|ghcr\.io\/siderolabs)\//.test(repository)) return undefined;
  const factory = /^(.+)\/[-\w]*installer[-\w]*\/[0-9a-f]{64}$/.exec(repository)?.[1];
  const variant = `${platform}-installer${secureBoot ? "-secureboot" : ""}`;
  return factory === undefined || schematic === undefined ? repository : `${factory}/${variant}/${schematic}`;
}
