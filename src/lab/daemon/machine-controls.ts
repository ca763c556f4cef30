import { CastleError } from "../../support/errors/castle-error.ts";
import { cards, linkUp, vmName } from "../hypervisor/config/machine-config.ts";
import { runsInQemu } from "../hypervisor/config/virtual-hardware.ts";
import type { Datacenter } from "../hypervisor/datacenter.ts";
import type { VmRecord } from "../hypervisor/inventory/record.ts";
import type { MachineDriver } from "../machine/machine.ts";
import { hasKvm } from "../machine/qemu/host.ts";
import type { LabMachine } from "./control-protocol.ts";

/** Milliseconds. */
const SHUTDOWN_TIMEOUT_MS = 60_000;

export interface MachineControls {
  /** Simulates a power outage. Machines that were running start again when the lab comes back. */
  readonly cutAllPower: () => Promise<void>;
  readonly machines: () => Promise<LabMachine[]>;
  readonly powerOn: (vmid: number) => Promise<void>;
  /** Shuts a machine down, and forces it off after a minute. */
  readonly shutDown: (vmid: number) => Promise<void>;
  /** Shuts a machine down like `shutDown`, and starts it again. */
  readonly restart: (vmid: number) => Promise<void>;
  /** Installs a Talos next to the one that the machine runs; its next start boots it. */
  readonly install: (vmid: number, talos: string, guestAgent: boolean) => Promise<void>;
  /** Restarts a machine with its previous Talos version. @returns that version */
  readonly rollBack: (vmid: number) => Promise<string>;
  /** Forces a machine off. */
  readonly powerOff: (vmid: number) => Promise<void>;
  /** Disconnects or reconnects all interfaces of a running machine. A restart also reconnects them. */
  readonly setLink: (vmid: number, up: boolean) => Promise<void>;
}

/** Physical actions that no API offers: pressing power buttons and pulling cables. */
export function createMachineControls({ file, power }: Datacenter, driver: MachineDriver): MachineControls {
  const find = (vmid: number): VmRecord => {
    const vm = file.state.vms.get(vmid);
    if (vm !== undefined) return vm;
    throw new CastleError("lab/unknown-machine", { message: `The lab has no machine ${vmid}` });
  };
  const enqueue = <T>(vmid: number, work: (vm: VmRecord) => Promise<T>) =>
    power.queue.run(vmid, async () => work(find(vmid)));
  const restart = async (vm: VmRecord) => {
    if (await power.isOn(vm.vmid)) await power.reboot(vm, SHUTDOWN_TIMEOUT_MS, true);
    else await power.start(vm);
  };
  return {
    cutAllPower: async () => {
      await Promise.all([...file.state.vms.keys()].map((vmid) => driver.powerOff(vmid)));
    },
    machines: (): Promise<LabMachine[]> =>
      Promise.all(
        [...file.state.vms.values()]
          .toSorted((left, right) => left.vmid - right.vmid)
          .map(async (vm) => ({
            vmid: vm.vmid,
            name: vmName(vm),
            host: vm.host,
            state: await driver.state(vm.vmid),
            addresses: cards(vm.options).flatMap(({ address }) => address?.split("/")[0] ?? []),
            ...(runsInQemu(vm) && { accelerator: (await hasKvm()) ? ("kvm" as const) : ("tcg" as const) }),
          })),
      ),
    powerOn: (vmid: number) =>
      enqueue(vmid, async (vm) => {
        if (!(await power.isOn(vmid))) await power.start(vm);
      }),
    shutDown: (vmid: number) => enqueue(vmid, (vm) => power.shutdown(vm, SHUTDOWN_TIMEOUT_MS, true)),
    restart: (vmid: number) => enqueue(vmid, restart),
    install: (vmid: number, talos: string, guestAgent: boolean) =>
      enqueue(vmid, async (vm) => {
        if (await power.isOn(vmid)) return power.slots.install(vm, talos, guestAgent);
        throw new CastleError("lab/refused", {
          message: `${vmName(vm)} is powered off, and must be running to install Talos`,
          hint: `castle lab power on ${vmName(vm)}`,
        });
      }),
    rollBack: (vmid: number) =>
      enqueue(vmid, async (vm) => {
        const version = await power.slots.flip(vm);
        await restart(vm);
        return version;
      }),
    powerOff: (vmid: number) => enqueue(vmid, (vm) => power.stop(vm)),
    setLink: async (vmid: number, up: boolean) => {
      const vm = find(vmid);
      if (up && !linkUp(vm)) {
        throw new CastleError("lab/refused", {
          message: `${vmName(vm)}'s network card has link_down set in the hypervisor's configuration`,
        });
      }
      await driver.setLink(vmid, up);
    },
  };
}
