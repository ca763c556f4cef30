import type { VmRecord } from "../inventory/record.ts";
import type { HypervisorSettings } from "../settings.ts";
import { nextOptions } from "./pending.ts";
import { parseProperties } from "./property-string.ts";

/**
 * Proxmox compares a machine's cards and mapped devices with its host only when it starts.
 * @throws Error with the Proxmox message
 */
export function assertHardwareExists(settings: HypervisorSettings, vm: VmRecord): void {
  for (const [key, value] of Object.entries(nextOptions(vm))) {
    if (settings.hasAnyHardware === true && key !== "net0") continue;
    if (/^net\d/.test(key)) assertBridge(settings, key, value);
    if (/^(hostpci|usb)\d/.test(key))
      assertMapping(settings, key.startsWith("usb") ? "usb" : "pci", value, vm.host);
  }
}

function assertBridge(
  { bridges, bridgeOptions, hasAnyHardware }: HypervisorSettings,
  key: string,
  card: string,
): void {
  const { bridge = "", mtu } = Object.fromEntries(parseProperties(card, "model"));
  if (!bridges.includes(bridge)) throw new Error(`bridge '${bridge}' does not exist`);
  const limit = Number(bridgeOptions?.[bridge]?.["mtu"] ?? 1500);
  if (hasAnyHardware === true || Number(mtu ?? 0) <= limit) return;
  throw new Error(
    `netdev ${key}: MTU '${mtu}' is bigger than the bridge MTU '${limit}' - adjust the MTU for the network device in the VM configuration, while ensuring that the bridge is configured as desired.`,
  );
}

function assertMapping({ mappings }: HypervisorSettings, type: string, device: string, host: string): void {
  const id = parseProperties(device, "host").get("mapping");
  if (id === undefined) return;
  const mapping = mappings?.find((one) => one.type === type && one.id === id);
  if (mapping?.map.some((entry) => parseProperties(entry).get("node") === host) !== true)
    throw new Error(`${type.toUpperCase()} device mapping not found for '${id}'`);
  if (mapping.fault !== undefined)
    throw new Error(`${type.toUpperCase()} Mapping invalid (hardware probably changed): ${mapping.fault}`);
}
