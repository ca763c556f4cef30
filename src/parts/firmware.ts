import { readdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import { z } from "zod";
import { CastleError } from "../support/errors/castle-error.ts";

/** Where distributions describe their firmware files, in the order of preference (QEMU's docs/interop/firmware.json). */
const FIRMWARE_FOLDER = "/usr/share/qemu/firmware";

const rawFile = z.object({ filename: z.string(), format: z.literal("raw") });
const firmwareShape = z.object({
  mapping: z.object({ executable: rawFile, "nvram-template": rawFile }),
  targets: z.array(z.object({ architecture: z.string() })),
  features: z.array(z.string()),
});

export interface Firmware {
  readonly code: string;
  readonly variables: string;
}

/**
 * OVMF without enrolled keys. As on Proxmox, q35 gets the build that supports secure boot.
 * @throws CastleError machine/no-firmware
 */
export async function findFirmware(machine: string, folder = FIRMWARE_FOLDER): Promise<Firmware> {
  for (const name of (await readdir(folder).catch(() => [])).filter((one) => one.endsWith(".json")).sort()) {
    const { data } = firmwareShape.safeParse(JSON.parse(await readFile(join(folder, name), "utf8")));
    if (data?.targets.some(({ architecture }) => architecture === "x86_64") !== true) continue;
    const { features, mapping } = data;
    if (features.includes("enrolled-keys") || features.includes("secure-boot") !== (machine === "q35"))
      continue;
    return { code: mapping.executable.filename, variables: mapping["nvram-template"].filename };
  }
  throw new CastleError("machine/no-firmware", {
    message: `${folder} describes no UEFI firmware for the machine type ${machine}`,
    hint: "install OVMF: castle up --install-tools",
  });
}
