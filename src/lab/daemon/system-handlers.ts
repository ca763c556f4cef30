import { CastleError } from "../../support/errors/castle-error.ts";
import type { SeedImage } from "../lan/registry-seed.ts";
import type { ControlHandlers } from "./control-server.ts";
import type { MachineControls } from "./machine-controls.ts";
import type { SettingsFile } from "./settings-file.ts";
import { listSystems, withSystem } from "./systems.ts";

export interface SystemHandlerOptions {
  readonly file: SettingsFile;
  readonly controls: Pick<MachineControls, "install" | "restart" | "rollBack">;
  /** Puts images into the registry of the LAN. */
  readonly seed: (images: readonly SeedImage[]) => Promise<void>;
}

/** The operations that change a machine's Talos version. */
export function createSystemHandlers({
  file,
  controls,
  seed,
}: SystemHandlerOptions): Pick<ControlHandlers, "disks" | "system" | "install" | "restart" | "rollback"> {
  return {
    disks: ({ disks }) =>
      file.update((settings) => {
        const { diskImages = [] } = settings.parts;
        const others = diskImages.filter(({ name }) => disks.every((disk) => disk.name !== name));
        return { ...settings, parts: { ...settings.parts, diskImages: [...others, ...disks] } };
      }),
    system: async ({ system, images }) => {
      await seed(images);
      await file.update((settings) => withSystem(settings, system, images));
    },
    install: async ({ vmid, version, guestAgent = false }) => {
      const versions = listSystems(file.current).map((system) => system.version);
      if (!versions.includes(version)) {
        throw new CastleError("machine/no-image", {
          message: `Talos ${version} is not in lab ${file.current.name}, which has ${versions.join(", ")}`,
          hint: "castle upgrade adds the version that it installs",
        });
      }
      await controls.install(vmid, version, guestAgent);
    },
    restart: ({ vmid }) => controls.restart(vmid),
    rollback: async ({ vmid }) => ({ version: await controls.rollBack(vmid) }),
  };
}
