import { mapValues } from "es-toolkit";
import { z } from "zod";
import type { CastleNode } from "./castle.ts";
import { isMapping } from "./config-tree.ts";
import { Draft, type ProblemText } from "./draft.ts";
import { formatPath, type Path } from "./problem.ts";
import { listUpTo, text } from "./schema-parts.ts";

/** The key of castle.yaml that sets an option, or a part of one; empty if castle alone does. */
const RESERVED: readonly (readonly [RegExp, string])[] = [
  [/^name$/, "names"],
  [/^(cores|sockets|vcpus)$/, "cores"],
  [/^memory(\.|$)/, "memory"],
  [/^cpu(\.cputype)?$/, "cpuType"],
  [/^machine(\.|$)/, "machine"],
  [/^(bios|efidisk0)(\.|$)/, "firmware"],
  [/^tpmstate0(\.|$)/, "secureBoot"],
  [/^(scsi|virtio|sata|ide|unused)\d+(\.(file|volume|size|serial|wwn|import-from))?$/, "disk or disks"],
  [/^net\d+(\.(virtio|model|macaddr|bridge|tag|mtu))?$/, "network or nics"],
  [/^(ipconfig0|nameserver)(\.|$)/, "network"],
  [/^hostpci\d+(\.|$)/, "pci"],
  [/^usb\d+(\.|$)/, "usb"],
  [/^agent(\.enabled)?$/, "extensions"],
  [/^(boot|bootdisk|cipassword|delete|digest|force|lock|node|revert|skiplock|template|vmid)(\.|$)/, ""],
];

const VALUE = "a text on one line, a number, true or false";
const name = z.string().regex(/^[a-z][-a-z0-9_]{0,31}$/, { error: "a Proxmox name, such as scsihw" });
const value = z.union([text(/^.{1,1024}$/, VALUE), z.number(), z.boolean()], { error: VALUE });
const tag = text(/^\w[-\w+.]{0,63}$/, "a tag of letters, digits and - _ + .");

export const proxmoxOptions = z.record(
  name,
  z.union([value, z.record(name, value), listUpTo(64, tag, "tags")], {
    error: `${VALUE}, or a mapping of the option's parts`,
  }),
  { error: "a mapping from Proxmox option to its value" },
);

type Options = z.infer<typeof proxmoxOptions>;

/** Checks that the options at this path leave alone what other keys set. */
export function checkProxmoxOptions(draft: Draft, section: Path): void {
  for (const key of draft.keys(section)) {
    const option = [...section, key];
    const parts = draft.keys(option).map((part) => [...option, part]);
    for (const path of parts.length === 0 ? [option] : parts) {
      const problem =
        draft.isIntact(path) && findProblem(path.slice(section.length).join("."), draft.value(path));
      if (problem)
        draft.problem(path, { ...problem, message: `${formatPath(path)} ${problem.message}`, part: "key" });
    }
  }
}

function findProblem(option: string, given: unknown): ProblemText | undefined {
  if (option === "tags") {
    const own = splitTags(String(given)).find((one) => /^castle([-.]|$)/.test(one));
    return own === undefined ? undefined : { message: `has ${own}, but such tags are castle's own` };
  }
  if (Array.isArray(given)) return { message: "is a list, expected a value or a mapping of its parts" };
  const key = RESERVED.find(([pattern]) => pattern.test(option))?.[1];
  if (key === undefined) return undefined;
  if (key === "") return { message: "cannot be set", hint: "remove it" };
  const hasParts = /^(cpu|agent|(scsi|net)\d+)$/.test(option);
  return {
    message: "is set by another key",
    hint: `use ${key}${hasParts ? `; write its other parts as a mapping, ${option}: { NAME: VALUE }` : ""}`,
  };
}

/** Proxmox separates tags by semicolons, commas or spaces. */
function splitTags(tags: string): readonly string[] {
  return tags.toLowerCase().match(/[^;,\s]+/g) ?? [];
}

/** The values as Proxmox writes them. A node's option replaces that of its pool. */
export function resolveProxmoxOptions(pool: Options = {}, own: Options = {}): Pick<CastleNode, "proxmox"> {
  const proxmox = mapValues({ ...pool, ...own }, (given, key) => {
    if (key === "tags") return splitTags(formatOption(given)).join(";");
    return isMapping(given) ? mapValues(given, formatOption) : formatOption(given);
  });
  return Object.keys(proxmox).length === 0 ? {} : { proxmox };
}

export function formatOption(given: unknown): string {
  return String(typeof given === "boolean" ? Number(given) : given);
}

/** Talos needs x86-64-v2; the provider's own default, qemu64, lacks it. */
export const CPU_TYPE = "x86-64-v2-AES";

/** Proxmox applies them without involving the guest. */
export const LIVE_OPTIONS: ReadonlySet<string> = new Set([
  "description",
  "onboot",
  "protection",
  "startup",
  "tags",
]);
