import { join } from "node:path";

/** Where one lab's machines live; everything that a lab makes on its host is named after the lab. */
export interface LabLocation {
  /** Name of the lab: lower-case letters, digits, hyphens. */
  readonly lab: string;
  /** The lab's own folder; `machines/VMID` under it holds a machine's disks and console. Survives a restart. */
  readonly state: string;
}

export interface MachineNames {
  /** runc's id of the container, within the lab's own runc root. */
  readonly container: string;
  /** Network namespace, as `ip netns` names it. */
  readonly namespace: string;
  /** Path below each cgroup hierarchy's root. */
  readonly cgroup: string;
  readonly home: string;
  /** The machine's disks: one folder for each path that persists across a power-off. */
  readonly disk: string;
  /** Files for a single boot, recreated on each start. */
  readonly boot: string;
  readonly console: string;
  /** Present from the start until the machine's exit has been handled. */
  readonly poweredOn: string;
  /** Present while the hypervisor itself is ending the machine. */
  readonly pullingPlug: string;
}

/** runc's records of running containers, which a host restart clears. */
export function runFolder(lab: string): string {
  return `/run/castle/${lab}`;
}

export function runcRoot(lab: string): string {
  return join(runFolder(lab), "runc");
}

/** Holds the cgroups of all labs. */
export const SHARED_CGROUP = "/castle";

export function labCgroup(lab: string): string {
  return `${SHARED_CGROUP}/${lab}`;
}

export function machinesFolder(state: string): string {
  return join(state, "machines");
}

/** If this folder exists, each container has it at `SHARED_MOUNT_POINT`. It holds the volumes of a twin. */
export function sharedFolder(state: string): string {
  return join(state, "shared");
}

export const SHARED_MOUNT_POINT = "/var/mnt/twin";

export function dataDisksFolder(state: string): string {
  return join(state, "data-disks");
}

/** The switch's end of a machine's network cable, inside the LAN namespace. At most 15 characters. */
export function cableName(vmid: number, card: number): string {
  return `vm${vmid}n${card}`;
}

export function machineNames(location: LabLocation, vmid: number): MachineNames {
  const home = join(machinesFolder(location.state), String(vmid));
  return {
    container: String(vmid),
    namespace: `castle-${location.lab}-${vmid}`,
    cgroup: `${labCgroup(location.lab)}/${vmid}`,
    home,
    disk: join(home, "disk"),
    boot: join(home, "boot"),
    console: join(home, "console.log"),
    poweredOn: join(home, "powered-on"),
    pullingPlug: join(home, "pulling-plug"),
  };
}
