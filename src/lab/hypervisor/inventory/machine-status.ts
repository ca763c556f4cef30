import { MIB } from "../../../support/units.ts";
import { vmMemory, vmName } from "../config/machine-config.ts";
import type { Power } from "../power.ts";
import type { VmRecord, VolumeRecord } from "./record.ts";
import { isCloudInit } from "./volumes.ts";

/** A machine's metrics. Lab machines are containers, so metrics without a container equivalent are 0. */
export interface MachineStatus {
  /** Share of all its processors. */
  readonly cpu: number;
  readonly mem: number;
  readonly memhost: number;
  readonly vmid: number;
  readonly name: string;
  readonly status: string;
  readonly cpus: number;
  readonly maxmem: number;
  readonly maxdisk: number;
  readonly uptime: number;
  readonly disk: number;
  readonly netin: number;
  readonly netout: number;
}

const UNCOUNTED = { disk: 0, netin: 0, netout: 0 };
const PRESSURES = {
  pressurecpusome: 0,
  pressurecpufull: 0,
  pressureiosome: 0,
  pressureiofull: 0,
  pressurememorysome: 0,
  pressurememoryfull: 0,
};

/** A machine as its own host sees it now. */
export async function machineStatus(
  vm: VmRecord,
  power: Power,
  volumes: readonly VolumeRecord[],
): Promise<MachineStatus> {
  const on = await power.isOn(vm.vmid);
  const seen = { ...vm, options: visibleOptions(vm) };
  const disk = volumes.find((volume) => volume.vmid === vm.vmid && !isCloudInit(volume));
  const cpus = Number(seen.options["cores"] ?? 1) * Number(seen.options["sockets"] ?? 1);
  const { memory, processors } = on ? await power.usage(vm.vmid) : { memory: 0, processors: 0 };
  return {
    ...UNCOUNTED,
    cpu: processors / cpus,
    mem: memory,
    memhost: memory,
    vmid: vm.vmid,
    name: vmName(seen),
    status: on ? "running" : "stopped",
    cpus,
    maxmem: vmMemory(seen) * MIB,
    maxdisk: vm.lock === "create" ? 0 : (disk?.size ?? 0),
    uptime: on ? power.uptime(vm.vmid) : 0,
  };
}

/** A machine that is being created has a lock and nothing else: no name, no tags. */
export function visibleOptions({ lock, options }: VmRecord): VmRecord["options"] {
  return lock === "create" ? {} : options;
}

/** Flags that come from the configuration, and so are more recent than the metrics. */
export function machineMarks(vm: VmRecord): object {
  const { tags } = visibleOptions(vm);
  return { ...(tags === undefined ? {} : { tags }), ...(vm.lock === undefined ? {} : { lock: vm.lock }) };
}

/** A machine's entry in its host's list. */
export function listedStatus(vm: VmRecord, status: MachineStatus): object {
  return {
    ...status,
    ...machineMarks(vm),
    ...(vm.template ? { template: 1 } : {}),
    ...(status.status === "running" ? { pid: vm.vmid, ...PRESSURES } : {}),
  };
}
