import { z } from "zod";
import type { CallSettings, TalosClient } from "./client.ts";
import { defineKind } from "./kinds.ts";
import { listResources } from "./resources.ts";

/** The system extensions of a node's image; the id is a number. */
const extensionStatuses = defineKind("runtime", "ExtensionStatuses.runtime.talos.dev", {
  metadata: z.object({ name: z.string(), version: z.string(), extraInfo: z.string().catch("") }),
});

/**
 * The schematic that a node's running system was built from: the Image Factory adds its id as an extension of that name.
 * @returns undefined: the system is not from the factory
 */
export async function readSchematic(
  client: TalosClient,
  settings: CallSettings = {},
): Promise<string | undefined> {
  return (await readImageRecord(client, settings)).schematic;
}

/** Whether the running system has an extension. @param name without its vendor, such as qemu-guest-agent */
export async function hasExtension(
  client: TalosClient,
  name: string,
  settings: CallSettings,
): Promise<boolean> {
  const extensions = await listResources(client, extensionStatuses, settings);
  return extensions.some(({ spec }) => spec.metadata.name === name);
}

export interface ImageRecord {
  readonly schematic: string | undefined;
  /** The schematic itself, which may have credentials. */
  readonly text: string | undefined;
  /** The extensions without their vendor, except those that the Image Factory and the imager add. */
  readonly names: readonly string[];
}

/** What the running system has recorded about its image. */
export async function readImageRecord(client: TalosClient, settings: CallSettings): Promise<ImageRecord> {
  const all = (await listResources(client, extensionStatuses, settings)).map(({ spec }) => spec.metadata);
  const { version, extraInfo } = all.find(({ name }) => name === "schematic") ?? {};
  return {
    schematic: version,
    text: extraInfo === "" ? undefined : extraInfo,
    names: all
      .map(({ name }) => name)
      .filter((name) => !/^(schematic|modules\.dep|embedded-config)$/.test(name)),
  };
}

/** Undefined: the image is not from the factory. */
export function schematicOfImage(image: string): string | undefined {
  return /\/([0-9a-f]{64})[:@]/.exec(image)?.[1];
}

const securityStates = defineKind("runtime", "SecurityStates.talos.dev", {
  secureBoot: z.boolean().default(false),
});

/** Whether the firmware verified the running system. */
export async function hasSecureBoot(client: TalosClient, settings: CallSettings): Promise<boolean> {
  return (await listResources(client, securityStates, settings)).some(({ spec }) => spec.secureBoot);
}
