import { z } from "zod";
import type { CallSettings, TalosClient } from "./client.ts";
import { type Kind, listResources } from "./resources.ts";

/** The system extensions of a node's image; the id is a number. */
const extensionStatuses: Kind<{ metadata: { name: string; version: string } }> = {
  namespace: "runtime",
  type: "ExtensionStatuses.runtime.talos.dev",
  spec: z.object({ metadata: z.object({ name: z.string(), version: z.string() }) }),
};

/**
 * The schematic that a node's running system was built from: the Image Factory adds its id as an extension of that name.
 * @returns undefined: the system is not from the factory
 */
export async function readSchematic(
  client: TalosClient,
  settings: CallSettings = {},
): Promise<string | undefined> {
  const extensions = await listResources(client, extensionStatuses, settings);
  return extensions.find(({ spec }) => spec.metadata.name === "schematic")?.spec.metadata.version;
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

/** The running system's extensions without their vendor, except those that the Image Factory and the imager add. */
export async function listExtensions(
  client: TalosClient,
  settings: CallSettings,
): Promise<readonly string[]> {
  const extensions = await listResources(client, extensionStatuses, settings);
  return extensions
    .map(({ spec }) => spec.metadata.name)
    .filter((name) => !/^(schematic|modules\.dep)$/.test(name));
}

/** Undefined: the image is not from the factory. */
export function schematicOfImage(image: string): string | undefined {
  return /\/([0-9a-f]{64})[:@]/.exec(image)?.[1];
}

const securityStates: Kind<{ secureBoot: boolean }> = {
  namespace: "runtime",
  type: "SecurityStates.talos.dev",
  spec: z.object({ secureBoot: z.boolean().default(false) }),
};

/** Whether the firmware verified the running system. */
export async function hasSecureBoot(client: TalosClient, settings: CallSettings): Promise<boolean> {
  return (await listResources(client, securityStates, settings)).some(({ spec }) => spec.secureBoot);
}
