import type { VmRecord } from "../inventory/record.ts";
import { isDiskSlot } from "./disk.ts";

/** Options that apply immediately to a running machine with the default `hotplug`. All others wait for the next start. */
const LIVE = new Set([
  "cicustom",
  "cipassword",
  "citype",
  "ciupgrade",
  "ciuser",
  "cpulimit",
  "cpuunits",
  "description",
  "hookscript",
  "name",
  "nameserver",
  "onboot",
  "protection",
  "searchdomain",
  "shares",
  "sshkeys",
  "startup",
  "tablet",
  "tags",
  "vmstatestorage",
]);
const LIVE_NUMBERED = /^(net|ipconfig|usb|unused)\d+$/;

type Options = VmRecord["options"];
type Pending = NonNullable<VmRecord["pending"]>;

/** The configuration after the next start, which the API shows by default. */
export function nextOptions({ options, pending = {} }: Pick<VmRecord, "options" | "pending">): Options {
  const kept = Object.entries(options).filter(([key]) => pending[key] === undefined);
  const changed = Object.entries(pending).flatMap(([key, value]) =>
    value === null ? [] : [[key, value] as const],
  );
  return Object.fromEntries([...kept, ...changed]);
}

/** Splits the requested configuration of a running machine into immediate and pending changes. */
export function splitOptions(current: Options, wanted: Options): { options: Options; pending: Pending } {
  const options: Record<string, string> = {};
  const pending: Record<string, string | null> = {};
  for (const key of new Set([...Object.keys(current), ...Object.keys(wanted)])) {
    const [before, after] = [current[key], wanted[key]];
    const live = LIVE.has(key) || LIVE_NUMBERED.test(key) || isDiskSlot(key);
    const value = live ? after : before;
    if (value !== undefined) options[key] = value;
    if (!live && before !== after) pending[key] = after ?? null;
  }
  return { options, pending };
}
