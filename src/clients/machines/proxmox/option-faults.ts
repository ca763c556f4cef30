import { z } from "zod";
import { ignoreFailure } from "../../../support/errors/failure.ts";
import { isOlder } from "../../../support/version.ts";
import type { CastleNode } from "../../../spec/castle.ts";
import type { PreflightFault } from "../plan.ts";
import { findCustomUserData } from "./cloud-init.ts";
import { defineFurtherOptions, listStatedTags } from "./machine-settings.ts";
import { formatParts, parseParts } from "./option-parts.ts";
import { parseTags } from "./ownership.ts";
import { formatGrant, holdsAny, MAPPING_USE } from "./privileges.ts";
import type { ApiAccess, MachineOptions, ProxmoxClient, ProxmoxQuery, Guest } from "./proxmox-client.ts";
import type { Secret } from "../../../support/secret.ts";
import type { Permissions } from "./proxmox-responses.ts";

/** Proxmox reserves every other option for root@pam, and a token of root@pam does not count. */
const TOKEN_OPTIONS = [
  /^(scsi|virtio|sata|ide|net|ipconfig|numa|virtiofs)\d+$/,
  /^(allow-ksm|balloon|cpu|cpulimit|cpuunits|numa|shares|smp|sockets|vcpus)$/,
  /^(acpi|audio0|cdrom|hotplug|kvm|machine|rng0|scsihw|smbios1|tablet|vga|vmstatestorage|watchdog)$/,
  /^(agent|autostart|description|freeze|keyboard|localtime|migrate_downtime|migrate_speed)$/,
  /^(onboot|ostype|protection|reboot|startdate|startup|tdf)$/,
  /^(cicustom|citype|ciupgrade|ciuser|searchdomain|sshkeys)$/,
];

export function isTokenOption(key: string, value: string): boolean {
  if (/^(serial|usb)\d/.test(key)) return /^(socket|(host=)?spice)(,|$)/.test(value);
  return TOKEN_OPTIONS.some((pattern) => pattern.test(key));
}

const SYS_MODIFY = { path: "/", privilege: "Sys.Modify" };

/** Without Sys.Audit on `/`, Proxmox reports only `allowed-tags`. */
const TagRules = z.object({
  "allowed-tags": z.array(z.string()),
  "registered-tags": z.array(z.string()).default([]),
  "user-tag-access": z
    .object({ "user-allow": z.string().default("free"), "user-allow-list": z.array(z.string()).default([]) })
    .optional(),
});

/** What decides whether the token may write an option. */
export interface OptionAccess {
  readonly token: Secret;
  readonly version: string;
  readonly permissions: Permissions;
  readonly guests: readonly Guest[];
  readonly tagRules: z.infer<typeof TagRules> | undefined;
}

export interface OptionTarget {
  readonly node: CastleNode;
  /** Those of its machine; undefined: it gets a new one. */
  readonly options?: MachineOptions | undefined;
}

export async function readOptionAccess(
  client: ProxmoxClient,
  { token }: Pick<ApiAccess, "token">,
  signal: AbortSignal | undefined,
): Promise<OptionAccess> {
  const [version, permissions, guests, tagRules] = await Promise.all([
    client.version(signal),
    client.permissions(signal),
    client.guests(signal),
    // The daemon of a lab may be too old for this call.
    client.get("cluster/options", TagRules, signal).catch(ignoreFailure),
  ]);
  return { token, version, permissions, guests, tagRules };
}

export function mayNeedPrivileges({ proxmox, cpuType }: CastleNode): boolean {
  return proxmox !== undefined || cpuType?.startsWith("custom-") === true;
}

/** The CPU models and the options in the key `proxmox` that castle would have to write, and cannot. */
export async function findOptionFaults(
  { client, connection, signal }: Omit<ProxmoxQuery, "castle">,
  targets: readonly OptionTarget[],
): Promise<readonly PreflightFault[]> {
  if (!targets.some(({ node }) => mayNeedPrivileges(node))) return [];
  return listOptionFaults(await readOptionAccess(client, connection, signal), targets);
}

/** A fault that several nodes share is reported once. */
export function listOptionFaults(
  access: OptionAccess,
  targets: readonly OptionTarget[],
): readonly PreflightFault[] {
  const faults = targets.flatMap((target) =>
    [...checkOptions(access, target), ...checkCpuModel(access, target), ...checkTags(access, target)].map(
      (fault) => ({
        ...fault,
        name: target.node.name,
      }),
    ),
  );
  return [...new Map(faults.map(({ message, hint }) => [message, hint]))].map(([message, hint]) => {
    const names = faults.filter((fault) => fault.message === message).map(({ name }) => name);
    return { message: `${names.join(", ")}: ${message}`, hint };
  });
}

function checkOptions(access: OptionAccess, { node, options }: OptionTarget): readonly PreflightFault[] {
  const changed = defineFurtherOptions(node, options ?? {}).filter(
    ({ key, read, wanted }) => read(options?.[key] ?? "") !== wanted,
  );
  return Object.entries(node.proxmox ?? {}).flatMap(([key, stated]) => {
    if (!changed.some((setting) => setting.key === key)) return [];
    const value = typeof stated === "string" ? stated : formatParts(new Map(Object.entries(stated)));
    if (!isTokenOption(key, value))
      return {
        message: `proxmox.${key} is not an option that Proxmox lets an API token set`,
        hint: `remove it from castle.yaml. If root sets it with qm set ID --${key} VALUE, it stays until the machine is deleted`,
      };
    if (key === "cicustom" && options === undefined && findCustomUserData(value) !== undefined)
      return {
        message:
          "a new machine would load its Talos configuration from proxmox.cicustom, and not from castle",
        hint: "remove its part user from castle.yaml, and put those settings into patches",
      };
    const needed = findExtraPrivilege(key, value);
    return needed === undefined ? [] : checkPrivilege(access, `proxmox.${key}`, needed);
  });
}

/** What an option needs besides the role Castle. */
export function findExtraPrivilege(key: string, value: string): typeof SYS_MODIFY | undefined {
  if (key === "startup") return SYS_MODIFY;
  if (key === "rng0" && parseParts(value, "source").get("source") === "/dev/hwrng")
    return { path: "/mapping/hwrng", privilege: MAPPING_USE };
  const directory = key.startsWith("virtiofs") ? parseParts(value, "dirid").get("dirid") : undefined;
  return directory === undefined ? undefined : { path: `/mapping/dir/${directory}`, privilege: MAPPING_USE };
}

/** Proxmox requires this since qemu-server 9.1.13, whose version the API token cannot read. */
function checkCpuModel(
  access: OptionAccess,
  { node: { cpuType = "" }, options }: OptionTarget,
): readonly PreflightFault[] {
  const isWritten = parseParts(options?.["cpu"] ?? "", "cputype").get("cputype") !== cpuType;
  if (!isWritten || !cpuType.startsWith("custom-") || isOlder(access.version, "9.2")) return [];
  const path = `/mapping/cpu/${cpuType.slice("custom-".length)}`;
  return checkPrivilege(access, `cpuType ${cpuType}`, { path, privilege: MAPPING_USE });
}

function checkTags(access: OptionAccess, { node, options }: OptionTarget): readonly PreflightFault[] {
  return listStatedTags(node)
    .filter((tag) => !parseTags(options?.["tags"]).includes(tag) && isTagRestricted(access, tag))
    .flatMap((tag) => checkPrivilege(access, `the restricted tag ${tag} in proxmox.tags`, SYS_MODIFY));
}

/** Whether the datacenter is known to allow only certain tags. */
export function limitsTags({ tagRules }: OptionAccess): boolean {
  return (tagRules?.["user-tag-access"]?.["user-allow"] ?? "free") !== "free";
}

/** `allowed-tags` has every tag of a visible guest, unless it is restricted. */
export function isTagRestricted(access: OptionAccess, tag: string, isLimited = limitsTags(access)): boolean {
  const { tagRules: rules, guests } = access;
  if (rules === undefined || rules["allowed-tags"].includes(tag)) return false;
  return isLimited || rules["registered-tags"].includes(tag) || guests.some(({ tags }) => tags.includes(tag));
}

function checkPrivilege(
  { permissions, token }: OptionAccess,
  what: string,
  { path, privilege }: typeof SYS_MODIFY,
): readonly PreflightFault[] {
  if (holdsAny(permissions, path, [privilege])) return [];
  return [
    {
      message: `${what} needs ${privilege} on ${path}, which the API token lacks`,
      hint: [
        "remove it from castle.yaml, or run as root on a Proxmox host:",
        ...formatGrant(token, path, privilege),
      ].join("\n"),
    },
  ];
}
