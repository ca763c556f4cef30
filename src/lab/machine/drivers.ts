import type { MachineDriver } from "./machine.ts";
import type { QemuMachines } from "./qemu/qemu-machines.ts";

/** One driver for all machines of a lab. A machine belongs to QEMU from its first start with virtual hardware. */
export function combineDrivers(containers: MachineDriver, qemu: QemuMachines): MachineDriver {
  const select = (vmid: number) => (qemu.has(vmid) ? qemu : containers);
  return {
    create: (vmid) => select(vmid).create(vmid),
    start: (config) => (config.hardware === undefined ? containers : qemu).start(config),
    powerOff: (vmid) => select(vmid).powerOff(vmid),
    shutdown: (vmid, timeout, force) => select(vmid).shutdown(vmid, timeout, force),
    setLink: (vmid, up) => select(vmid).setLink(vmid, up),
    destroy: (vmid) => select(vmid).destroy(vmid),
    wipe: (vmid) => select(vmid).wipe(vmid),
    state: (vmid) => select(vmid).state(vmid),
    hasBeenReady: (vmid) => select(vmid).hasBeenReady(vmid),
    usage: (vmid) => select(vmid).usage(vmid),
    onExit: (listener) => {
      containers.onExit(listener);
      qemu.onExit(listener);
    },
  };
}
