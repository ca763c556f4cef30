import { join } from "node:path";

/** Where one lab's machines live; everything that a lab makes on its host is named after the lab. */
export interface LabLocation {
  /** Name of the lab: lower-case letters, digits, hyphens. */
  readonly lab: string;
  /** The lab's own folder; `machines/VMID` under it holds a machine's disks and console. Survives a restart. */
  readonly state: string;
}

export type MachineNames = ReturnType<typeof machineNames>;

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

export function machineNames(location: LabLocation, vmid: number) {
  const home = join(machinesFolder(location.state), String(vmid));
  return {
    /** runc's id of the container, within the lab's own runc root. */
    container: String(vmid),
    /** Network namespace, as `ip netns` names it. */
    namespace: `castle-${location.lab}-${vmid}`,
    /** Path below each cgroup hierarchy's root. */
    cgroup: `${labCgroup(location.lab)}/${vmid}`,
    home,
    /** The machine's disks: one folder for each path that persists across a power-off. */
    disk: join(home, "disk"),
    /** Files for a single boot, recreated on each start. */
    boot: join(home, "boot"),
    console: join(home, "console.log"),
    /** Present from the start until the machine's exit has been handled. */
    poweredOn: join(home, "powered-on"),
    /** Present while the hypervisor itself is ending the machine. */
    pullingPlug: join(home, "pulling-plug"),
  };
}
