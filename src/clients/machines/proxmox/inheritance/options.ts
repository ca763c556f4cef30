import { CARD_SLOT, DISK_SLOT } from "../../../../spec/adopted-vm.ts";
import { parseParts } from "../option-parts.ts";
import { UNNAMED_PARTS } from "../setting.ts";

/** What Proxmox maintains itself, and the parts of cloud-init that Talos does not read. */
export const INERT =
  /^(digest|lock|meta|parent|vmgenid|vmstate|running.*|unused\d+|boot|bootdisk|ciuser|cipassword|ciupgrade|sshkeys)$/;

/** What Proxmox assumes, by option without its number. */
const DEFAULTS: Readonly<Record<string, string>> = {
  acpi: "1",
  agent: "enabled=0,fstrim_cloned_disks=0,type=virtio",
  bios: "seabios",
  cores: "1",
  cpulimit: "0",
  disk: "aio=io_uring,backup=1,cache=none,discard=ignore,iothread=0,media=disk,replicate=1,ssd=0",
  hostpci: "pcie=0,rombar=1,x-vga=0",
  keyboard: "en-us",
  kvm: "1",
  machine: "type=pc",
  net: "model=virtio,firewall=0,link_down=0,queues=0,rate=0",
  numa: "0",
  onboot: "0",
  ostype: "other",
  protection: "0",
  scsihw: "lsi",
  sockets: "1",
  tablet: "1",
  template: "0",
  usb: "usb3=0",
  vga: "type=std,memory=16",
};

/** The name of the only part of an option that has no parts. */
export const WHOLE = "";
const WITH_PARTS = /^((net|ipconfig|hostpci|usb)\d+|smbios1|cicustom|efidisk0|tpmstate0)$/;

/** A card's model and address become the parts `model` and `macaddr`. */
export function splitOption(key: string, value = ""): Map<string, string> {
  if (CARD_SLOT.test(key))
    return parseParts(value.replace(/^(?!macaddr)([-\w]+)=(?=\w\w:)/, "model=$1,macaddr="), "model");
  if (DISK_SLOT.test(key) || WITH_PARTS.test(key) || key in UNNAMED_PARTS)
    return parseParts(value, UNNAMED_PARTS[key]);
  return new Map(value === "" ? [] : [[WHOLE, value.trim()]]);
}

/** Without those that Proxmox assumes anyway. */
export function readEffectiveParts(key: string, value: string | undefined): Map<string, string> {
  const usual = splitOption(key, DEFAULTS[DISK_SLOT.test(key) ? "disk" : key.replace(/\d+$/, "")]);
  return new Map([...splitOption(key, value)].filter(([part, one]) => usual.get(part) !== one));
}

/** In the form in which Proxmox stores it. */
export function joinParts(key: string, parts: Iterable<readonly [string, string]>): string {
  const all = [...new Map(parts)];
  const isUnnamed = ([part]: readonly [string, string]) =>
    [WHOLE, key === "startup" ? WHOLE : (UNNAMED_PARTS[key] ?? "file")].includes(part);
  return [
    ...all.filter(isUnnamed).map(([, value]) => value),
    ...all.filter((one) => !isUnnamed(one)).map(([part, value]) => `${part}=${value}`),
  ].join();
}

export function omitParts(
  parts: Iterable<readonly [string, string]>,
  ...names: readonly string[]
): readonly (readonly [string, string])[] {
  return [...parts].filter(([part]) => !names.includes(part));
}
