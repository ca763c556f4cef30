import type { CastleNode } from "./castle.ts";

/** What some release of Talos puts on every command line. */
const DEFAULTS: ReadonlySet<string> = new Set([
  "consoleblank=0",
  "ima_appraise=fix",
  "ima_hash=sha512",
  "ima_template=ima-ng",
  "init_on_alloc=1",
  "module.sig_enforce=1",
  "nvme_core.io_timeout=4294967295",
  "printk.devkmsg=on",
  "proc_mem.force_override=never",
  "pti=on",
  "selinux=1",
  "slab_nomerge",
  "slab_nomerge=",
  // With secure boot.
  "lockdown=confidentiality",
]);
/** What describes one boot or its medium. */
const BOOT_ARG =
  /^(BOOT_IMAGE|BOOTIF|initrd|talos\.(platform|board|halt_if_installed|experimental\.wipe|environment=INSTALLER_META_BASE64))=|^talos\.config=none$/;
const METAL_CONSOLES = /^(console=ttyAMA0 )?console=tty0$/;
const CLOUD_CONSOLES = /^console=tty1 console=ttyS0$/;

/** Links are called eth0, eth1, and so on. */
export const KERNEL_LINK_NAMES = "net.ifnames=0";

const isConsole = (argument: string) => nameArg(argument) === "console";

/**
 * The arguments that Talos does not add by itself on this platform. They may include private ones: see `isPrivateArg`.
 * A container has none, because it shows the command line of its host.
 */
export function listOwnArgs(commandLine: string, platform: string): readonly string[] {
  if (platform === "container") return [];
  const all = splitArgs(commandLine);
  // One console argument replaces all of the platform's, so they are kept or left out together.
  const hasDefaultConsoles = (platform === "metal" ? METAL_CONSOLES : CLOUD_CONSOLES).test(
    all.filter(isConsole).join(" "),
  );
  return all.filter(
    (argument) =>
      !DEFAULTS.has(argument) &&
      !BOOT_ARG.test(argument) &&
      !(hasDefaultConsoles && isConsole(argument)) &&
      !(platform !== "metal" && argument === KERNEL_LINK_NAMES),
  );
}

export function splitArgs(commandLine: string): readonly string[] {
  return commandLine.match(/(?:"[^"]*"|\S)+/g) ?? [];
}

/** The argument without its value. */
export function nameArg(argument: string): string {
  return argument.replace(/=.*/s, "");
}

/** Whether it loads a configuration or may have a credential. Only its name may be stored, shown, or sent. */
export function isPrivateArg(argument: string): boolean {
  return /^(talos\.config[.=]|siderolink\.|ds=nocloud)|(secret|token|passw|passphrase|credential)[\w-]*=|(?<!hot)key=|(?<![a-z])(auth|jwt|pass|psk|pwd?)=|iscsi:[^@]+@|=(tskey-|gh[pousr]_|github_pat_|glpat-|eyJ)|:\/\/.*[@?]|^talos\.environment=(?!((https?|no)_proxy=[^@;]*(;|$))+$)/i.test(
    argument,
  );
}

/** Whether it has the address, name, or MAC of one machine. */
function isIdentityArg(argument: string): boolean {
  return /^(talos\.hostname|hostname|ifname|netconsole)=|^ip=(?!([\w.]+:)?(dhcp|on|any)$)|\benx[0-9a-f]{12}\b/.test(
    argument,
  );
}

/** Whether it identifies the sibling of an added node, or sets an address that the node had before a shift. */
export function isForeignArg(argument: string, { adopted, address, nics, metal }: CastleNode): boolean {
  if (adopted?.like !== undefined) return isIdentityArg(argument);
  const stated = /^ip=([\d.]{7,})(:|$)/.exec(argument)?.[1] ?? address;
  return !metal && stated !== address && !nics.some((card) => card.address?.startsWith(`${stated}/`));
}
