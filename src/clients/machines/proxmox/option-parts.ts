/**
 * The parts of a Proxmox option such as `local-lvm:vm-100-disk-0,size=20G`, by name.
 * @param unnamed the name of the part that is written without one
 */
export function parseParts(option: string, unnamed = "file"): Map<string, string> {
  const parts = option.split(",").filter((part) => part !== "");
  return new Map(parts.map((part) => [/^([^=]+)=/.exec(part)?.[1] ?? unnamed, part.replace(/^[^=]+=/, "")]));
}

export function formatParts(parts: ReadonlyMap<string, string>): string {
  return [...parts].map(([name, value]) => `${name}=${value}`).join(",");
}

/** The size in a disk's option, in GiB. */
export function readDiskSize(option: string): number {
  const size = parseParts(option).get("size") ?? "0";
  const exponent = "KMGT".indexOf(size.slice(-1)) + 1;
  return Number.parseFloat(size) * 1024 ** (exponent - 3);
}

export function readStorage(option: string): string | undefined {
  return /^([^:,]+):/.exec(option)?.[1];
}

/** The option of the network card with this MAC address, such as net0. */
export function findCard(options: Readonly<Record<string, string>>, mac: string): string | undefined {
  const isCard = ([key, value]: [string, string]) =>
    /^net\d+$/.test(key) && value.toUpperCase().includes(mac.toUpperCase());
  return Object.entries(options).find(isCard)?.[0];
}

/** Proxmox stores on, yes and true as 1, and off, no and false as 0. Other values are returned as they are. */
export function normalizeBoolean(value: string): string {
  return value.replace(/^(on|yes|true)$/i, "1").replace(/^(off|no|false)$/i, "0");
}
