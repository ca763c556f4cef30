import { parseProperties } from "./property-string.ts";

const BOOLEANS = [
  "acpi",
  "autostart",
  "kvm",
  "localtime",
  "numa",
  "onboot",
  "protection",
  "tablet",
  "template",
];
const NUMBERS = ["cores", "cpuunits", "sockets", "vcpus"];
const TEXTS = [
  "affinity",
  "agent",
  "args",
  "audio0",
  "balloon",
  "bios",
  "boot",
  "bootdisk",
  "cicustom",
  "cipassword",
  "citype",
  "ciupgrade",
  "ciuser",
  "cpu",
  "cpulimit",
  "description",
  "freeze",
  "hookscript",
  "hotplug",
  "hugepages",
  "keyboard",
  "machine",
  "memory",
  "meta",
  "name",
  "nameserver",
  "ostype",
  "rng0",
  "scsihw",
  "searchdomain",
  "shares",
  "smbios1",
  "sshkeys",
  "startdate",
  "startup",
  "tags",
  "vga",
  "vmgenid",
  "vmstatestorage",
  "watchdog",
];
const NUMBERED = /^(serial|usb|hostpci|parallel|numa|virtiofs)\d+$/;
const POSITIVE: ReadonlySet<string> = new Set(["cores", "memory", "sockets"]);

export function isPlainOption(key: string): boolean {
  return [BOOLEANS, NUMBERS, TEXTS].some((keys) => keys.includes(key)) || NUMBERED.test(key);
}

/**
 * A plain option's value as it is kept.
 * @throws RangeError with what is wrong.
 */
export function readOption(key: string, value: string): string {
  if (key === "cipassword") return "**********";
  if (BOOLEANS.includes(key)) {
    if (value === "0" || value === "1") return value;
    throw new RangeError(`type check ('boolean') failed - got '${value}'`);
  }
  const number = NUMBERS.includes(key) || key === "memory" || key === "balloon";
  if (number && !/^\d+$/.test(value)) throw new RangeError(`type check ('integer') failed - got '${value}'`);
  if (POSITIVE.has(key) && Number(value) < 1) throw new RangeError("value must have a minimum value of 1");
  if (key === "name" && !/^[a-z0-9]([a-z0-9-.]*[a-z0-9])?$/i.test(value)) {
    throw new RangeError("invalid format - value does not look like a valid DNS name\n");
  }
  if (key === "cpu") assertCpuType(value);
  if (key === "tags") return splitTags(value).join(";");
  return value;
}

/** Types without a processor's name, and old ones; those named after a processor begin with a capital. */
const CPU_TYPES =
  /^(host|max|486|athlon|core(2)?duo|phenom|pentium[23]?|qemu(32|64)|kvm(32|64)|x86-64-v[234](-AES)?|[A-Z].+)$/;

function assertCpuType(value: string): void {
  const type = parseProperties(value, "cputype").get("cputype") ?? "";
  if (CPU_TYPES.test(type) || type.startsWith("custom-")) return;
  const reason = `Built-in cputype '${type}' is not defined (missing 'custom-' prefix?)`;
  throw new RangeError(`invalid format - ${reason}\n`);
}

/** Proxmox keeps tags in lower case, each once, sorted. */
export function splitTags(value = ""): readonly string[] {
  return [...new Set(value.toLowerCase().match(/[^;,\s]+/g))].sort();
}

/**
 * Converts to the type that clients expect: numbers for booleans and counts, and strings for the rest, including
 * memory.
 */
export function showOption(key: string, value: string): string | number {
  const numeric = BOOLEANS.includes(key) || NUMBERS.includes(key) || key === "balloon";
  return numeric ? Number(value) : value;
}
