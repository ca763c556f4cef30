/** A disk selector that excludes the system disk of a virtual machine. */
export const OTHER_DISK =
  /!\s*\(?system_disk|system_disk\s*==\s*false|\/dev\/(sd[b-z]|vd|nvme)|==\s*["']nvme|scsi[1-9]/;

/** The bytes of a minSize or maxSize; NaN for a relative one. */
export function parseVolumeSize(size: unknown): number {
  const [, digits, unit = " ", binary] = /^([\d.]+) ?(?:([kmgt])(i?))?b?$/i.exec(String(size)) ?? [];
  return Number(digits) * (binary ? 1024 : 1000) ** " kmgt".indexOf(unit.toLowerCase());
}
