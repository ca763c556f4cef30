import { parseDocument } from "yaml";
import { getAt, getList, isMapping } from "../../spec/config-tree.ts";
import { listOwnArgs } from "../../spec/kernel-args.ts";
import { type MetalSettings, metalSection } from "../../spec/metal.ts";
import { Secret } from "../../support/secret.ts";
import type { CallSettings, TalosClient } from "./client.ts";
import { readImageRecord } from "./extensions.ts";
import { readNodeFile } from "./files.ts";
import { schematic as formatSchematic, schematicId } from "./schematic.ts";

/** The system that a node runs. */
export interface LiveImage {
  /** Undefined: the system is not from an Image Factory. */
  readonly schematic: string | undefined;
  /** Undefined: unknown. */
  readonly schematicText?: Secret | undefined;
  /** As the factory names them, sorted. */
  readonly extensions: readonly string[];
  readonly overlay?: MetalSettings["overlay"];
  /** A container has none. */
  readonly commandLine?: Secret | undefined;
}

/** Resolves to the text of a schematic, or to undefined if that is not available. */
export type FindSchematic = (id: string) => Promise<string | undefined>;

/** @throws CastleError talos/… */
export async function readImage(
  client: TalosClient,
  settings: CallSettings,
  platform: string,
  findSchematic?: FindSchematic,
): Promise<LiveImage> {
  const { schematic, text: own, names } = await readImageRecord(client, settings);
  const reported = names.map((name) => `siderolabs/${name}`).sort();
  if (platform === "container") return { schematic, extensions: reported };
  const commandLine = await readCommandLine(client, settings);
  // The ID is a digest, so it confirms a guess.
  const guess = [[], listOwnArgs(commandLine, platform)].find(
    (args) => schematicId(reported, args) === schematic,
  );
  const text =
    own ?? (guess && formatSchematic(reported, guess)) ?? (schematic && (await findSchematic?.(schematic)));
  const content = parseSchematic(text);
  const image = { schematic, extensions: reported, commandLine: new Secret(commandLine) };
  if (text === undefined || content === undefined) return image;
  const official = getList(content, "customization.systemExtensions.officialExtensions").map(String);
  const overlay = { name: getAt(content, "overlay.name"), image: getAt(content, "overlay.image") };
  return {
    ...image,
    schematicText: new Secret(text),
    extensions: [...new Set(official)].sort(),
    overlay: metalSection.safeParse({ overlay }).data?.overlay,
  };
}

/** Undefined if the text is not a schematic, such as the page of a proxy. */
export function parseSchematic(text = ""): unknown {
  const document = parseDocument(text);
  const content: unknown = document.errors.length === 0 ? document.toJS() : undefined;
  return isMapping(getAt(content, "customization")) ? content : undefined;
}

/** @throws CastleError talos/… */
export async function readCommandLine(client: TalosClient, settings: CallSettings): Promise<string> {
  return (await readNodeFile(client, "/proc/cmdline", settings)).trim();
}
