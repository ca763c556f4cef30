import type { Draft } from "../draft.ts";
import { formatPath, type Path } from "../fault.ts";
import { hypervisorKind } from "../outline.ts";
import { listMembers, OVERRIDES } from "./members.ts";

/** The keys that describe a virtual machine. */
const VM_KEYS = [
  "cores memory disk host hosts vmid vmIds datastore cpuType machine firmware driver",
  "disks storage nics pci usb proxmox",
].flatMap((line) => line.split(" "));

const HINTS: Readonly<Record<string, string>> = {
  disk: "remove it; metal.disk selects the disk for Talos",
  nics: "configure further network cards in patches",
  storage: "castle creates no data disk there; add a UserVolumeConfig to its patches",
};

/** Rejects the settings of virtual machines on physical ones, and virtual machines without a hypervisor. */
export function checkMetal(draft: Draft): void {
  for (const { name, group, locate } of listMembers(draft)) {
    const metal = locate("metal").path;
    const own = [...OVERRIDES, name];
    if (draft.has(metal)) {
      // The other nodes of a pool without `metal` need its settings.
      const isPhysicalPool = draft.has([...group.section, "metal"]);
      for (const section of isPhysicalPool ? [group.section, own] : [own]) checkSection(draft, section, name);
    } else if (hypervisorKind(draft) === "none" && draft.isIntact(metal)) {
      draft.fault(metal, {
        message: `${formatPath(metal)} is missing: with hypervisor: none, ${name} must be a physical machine`,
        hint: "add metal: {}, and castle plan lists its disks",
      });
    }
  }
}

function checkSection(draft: Draft, section: Path, node: string): void {
  for (const key of VM_KEYS) {
    const path = [...section, key];
    if (!draft.has(path) || !draft.isIntact(path) || draft.text(path) === "off") continue;
    draft.fault(path, {
      message: `${formatPath(path)} describes a virtual machine, but ${node} is a physical one`,
      hint: HINTS[key] ?? "remove it",
      part: "key",
    });
  }
  const disk = [...section, "metal", "disk"];
  if (typeof draft.value(disk) === "object" && draft.keys(disk).length === 0)
    draft.fault(disk, { message: `${formatPath(disk)} is empty, expected serial, wwid, model or size` });
}
