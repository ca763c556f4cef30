export const MACHINE_TYPE = "proxmox_virtual_environment_vm";
export const IMAGE_TYPE = "proxmox_download_file";

/** Terraform's names may not begin with a digit, machines' names may. */
function identifier(name: string): string {
  return /^[0-9]/.test(name) ? `_${name}` : name;
}

export function machineKey(node: string): string {
  return identifier(node);
}

/** @param variant tells the image of nodes with extensions of their own from the common one */
export function imageKey(host: string, variant?: string): string {
  return `talos-${host.replaceAll(".", "_")}${variant === undefined ? "" : `__${variant}`}`;
}

/** The resource's address in Terraform, as plan and apply name it. */
export function machineAddress(node: string): string {
  return `${MACHINE_TYPE}.${machineKey(node)}`;
}

/** The resource's name for people. */
export function titleOf(address: string): string {
  const [type, key = address] = address.split(".", 2);
  if (type === MACHINE_TYPE) return `machine ${key.replace(/^_/, "")}`;
  if (type === IMAGE_TYPE)
    return `Talos image on ${key.replace(/^talos-/, "").replace(/__(\w+)$/, " (schematic $1)")}`;
  return address;
}
