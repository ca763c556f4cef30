import { CastleError } from "../../support/errors/castle-error.ts";
import type { LabSettings, LabSystem } from "../../formats/lab-settings.ts";

/** Every Talos that the lab's machines can boot. */
export function listSystems({ parts }: LabSettings): readonly LabSystem[] {
  const { rootfs, nodeImages, systems = [] } = parts;
  return [{ ...rootfs, nodeImages }, ...systems];
}

/** The same settings with this system and its images for new machines. The others keep theirs. */
export function withSystem(
  settings: LabSettings,
  { version, path, nodeImages }: LabSystem,
  images: LabSettings["parts"]["images"],
): LabSettings {
  const parts = { ...settings.parts, rootfs: { version, path }, nodeImages, images };
  return keepSystems({ ...settings, parts }, settings);
}

/** New settings for a lab that exists, with the systems that its machines may still boot. */
export function keepSystems(settings: LabSettings, kept: LabSettings): LabSettings {
  const { parts } = settings;
  const systems = listSystems(kept).filter(({ version }) => version !== parts.rootfs.version);
  if (systems.length === 0 && kept.parts.systems === undefined) return settings;
  return { ...settings, parts: { ...parts, systems } };
}

/** Drops the additional systems that are on no disk, so that `castle parts prune` can remove them. */
export function dropUnusedSystems(settings: LabSettings, onDisks: ReadonlySet<string>): LabSettings {
  const { parts } = settings;
  if (parts.systems === undefined) return settings;
  const systems = parts.systems.filter(({ version }) => onDisks.has(version));
  return { ...settings, parts: { ...parts, systems } };
}

/**
 * The system to boot for this Talos version. A lab that never had a second system boots its only one, regardless of its
 * machine records.
 * @throws CastleError machine/no-image
 */
export function findSystem(settings: LabSettings, version: string): LabSystem {
  const systems = listSystems(settings);
  const { rootfs, nodeImages, systems: others } = settings.parts;
  const found = systems.find((system) => system.version === version);
  if (found !== undefined) return found;
  if (others === undefined) return { ...rootfs, nodeImages };
  throw new CastleError("machine/no-image", {
    message: `Talos ${version} is not in lab ${settings.name}, which has ${systems.map((system) => system.version).join(", ")}`,
    hint: "castle parts build -f FILE, where FILE is a castle.yaml with that version; then castle up -f FILE",
  });
}
