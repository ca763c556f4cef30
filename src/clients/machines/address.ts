/* Plans and steps name machines and images by these addresses, which are part of the JSON output. */

export const MACHINE_TYPE = "proxmox_virtual_environment_vm";
export const IMAGE_TYPE = "proxmox_download_file";

/** Unlike machine names, Terraform identifiers cannot start with a digit. */
export function machineKey(node: string): string {
  return /^[0-9]/.test(node) ? `_${node}` : node;
}

/** @param variant distinguishes images with node-specific extensions from the common one */
export function imageKey(host: string, variant?: string): string {
  return `talos-${host.replaceAll(".", "_")}${variant === undefined ? "" : `__${variant}`}`;
}

/** The resource's address in Terraform, as plan and apply name it. */
export function machineAddress(node: string): string {
  return `${MACHINE_TYPE}.${machineKey(node)}`;
}

/** The resource's display name. */
export function titleOf(address: string): string {
  const [type, key = address] = address.split(".", 2);
  if (type === MACHINE_TYPE) return `machine ${key.replace(/^_/, "")}`;
  if (type === IMAGE_TYPE)
    return `Talos image on ${key.replace(/^talos-/, "").replace(/__(\w+)$/, " (schematic $1)")}`;
  return address;
}

export function isMachine({ address }: { readonly address: string }): boolean {
  return address.startsWith(`${MACHINE_TYPE}.`);
}
