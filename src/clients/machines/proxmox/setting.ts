import type { Castle, CastleNode } from "../../../spec/castle.ts";
import type { ProxmoxConnection } from "./connection.ts";
import { formatParts, normalizeBoolean, parseParts } from "./option-parts.ts";
import type { MachineRequest } from "./proxmox-client.ts";

/** A value that castle sets on a machine: a Proxmox option, or a part of one. */
export interface Setting {
  /** Unique among the settings of a machine. */
  readonly name: string;
  /** The Proxmox option that holds it. */
  readonly key: string;
  /** The provider's name for it, which plans report. */
  readonly attribute: string;
  /** Undefined: not set. */
  readonly wanted: string | undefined;
  readonly read: (option: string) => string | undefined;
  /** The requests that set it and keep the rest of the option. */
  readonly write: (option: string) => readonly MachineRequest[];
  /** A running guest does not notice the change. All other settings are written only while the machine is off. */
  readonly isHarmless?: true;
  /** It names a datastore, bridge or mapping that the preflight checks only on the host of the spec. */
  readonly needsHost?: boolean;
}

export interface MachineSpec {
  readonly castle: Castle;
  readonly node: CastleNode;
  readonly connection: ProxmoxConnection;
  /** Whether the machine has the guest agent's device; undefined: it stays as it is. */
  readonly guestAgent?: boolean | undefined;
  /** The data disk of `storage`, once it is known to be free. */
  readonly storageVolume?: string | undefined;
}

/** The part of an option that Proxmox writes first and without its name. */
export const UNNAMED_PARTS: Readonly<Record<string, string>> = {
  agent: "enabled",
  cpu: "cputype",
  machine: "type",
  memory: "current",
  rng0: "source",
  startup: "order",
  vga: "type",
  watchdog: "model",
};

export function defineOption(attribute: string, key: string, wanted: string): Setting {
  const write = () => setOption(key, wanted);
  return { name: key, key, attribute, wanted, read: (option) => option || undefined, write };
}

export function definePart(
  attribute: string,
  key: string,
  part: string,
  wanted: string | undefined,
): Setting {
  const unnamed = UNNAMED_PARTS[key];
  return {
    name: `${key} ${part}`,
    key,
    attribute,
    wanted,
    // Only the comparison treats on as 1, because Proxmox takes nothing but on for `discard`.
    read: (option) => {
      const value = parseParts(option, unnamed).get(part);
      return value !== undefined && normalizeBoolean(value) === normalizeBoolean(wanted ?? "")
        ? wanted
        : value;
    },
    write: (option) => {
      const parts = parseParts(option, unnamed);
      if (wanted === undefined) parts.delete(part);
      else parts.set(part, wanted);
      return setOption(key, formatParts(parts));
    },
  };
}

export function setOption(key: string, value: string): readonly MachineRequest[] {
  return [{ action: "config", form: { [key]: value } }];
}
