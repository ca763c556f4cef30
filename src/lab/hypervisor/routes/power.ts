import { ApiError } from "../api/api-error.ts";
import { type Input, isTrue, optionalInteger } from "../api/input.ts";
import { type Call, type Route, onMachine } from "../api/route.ts";
import { assertHardwareExists } from "../config/hardware.ts";
import { agentEnabled, cards } from "../config/machine-config.ts";
import type { Datacenter } from "../datacenter.ts";
import { listedStatus, machineStatus } from "../inventory/machine-status.ts";
import type { VmRecord } from "../inventory/record.ts";
import { parseVmId } from "./parameters.ts";

/** Milliseconds that a shutdown waits by default, as in Proxmox. */
const SHUTDOWN_TIMEOUT_MS = 60_000;

interface PowerAction {
  readonly name: string;
  readonly taskType: string;
  readonly work: (vm: VmRecord, call: Call) => Promise<void>;
  /** If the machine is off, the request itself fails rather than its task. */
  readonly needsPower?: boolean;
}

export function powerRoutes(datacenter: Datacenter): readonly Route[] {
  const { fleet, power, tasks, file, settings } = datacenter;
  const action = ({ name, taskType, work, needsPower = false }: PowerAction): Route => ({
    method: "POST",
    path: `nodes/:host/qemu/:vmid/status/${name}`,
    permission: onMachine("VM.PowerMgmt"),
    handle: async (call) => {
      readTimeout(call.input);
      const [host, vmid] = [call.path("host"), parseVmId(call.path("vmid"))];
      if (needsPower && !(await power.isOn(vmid))) throw new ApiError(500, `VM ${vmid} not running`);
      // The task finds out whether there is such a machine, and whether it can do this.
      return tasks.begin({ host, type: taskType, id: String(vmid), user: call.user }, () =>
        power.queue.run(vmid, () => work(fleet.unlocked(host, vmid), call)),
      );
    },
  });
  return [
    {
      method: "GET",
      path: "nodes/:host/qemu/:vmid/status/current",
      permission: onMachine("VM.Audit"),
      handle: async ({ path }) => {
        const vm = fleet.get(path("host"), parseVmId(path("vmid")));
        const status = await machineStatus(vm, power, file.state.volumes);
        const taps = cards(vm.options).map((_card, index) => [
          `tap${vm.vmid}i${index}`,
          { netin: 0, netout: 0 },
        ]);
        return {
          ...listedStatus(vm, status),
          qmpstatus: status.status,
          ha: { managed: 0 },
          ...(status.status === "running" ? { nics: Object.fromEntries(taps) } : {}),
          ...(agentEnabled(vm) ? { agent: 1 } : {}),
        };
      },
    },
    action({
      name: "start",
      taskType: "qmstart",
      work: async (vm) => {
        if (vm.template) throw new Error("you can't start a vm if it's a template");
        if (vm.onWanted && (await power.isOn(vm.vmid))) throw new Error(`VM ${vm.vmid} already running`);
        assertHardwareExists(settings, vm);
        await power.start(vm);
      },
    }),
    action({ name: "stop", taskType: "qmstop", work: (vm) => power.stop(vm) }),
    action({
      name: "shutdown",
      taskType: "qmshutdown",
      work: (vm, { input }) => power.shutdown(vm, readTimeout(input), isTrue(input.get("forceStop"))),
    }),
    action({
      name: "reboot",
      taskType: "qmreboot",
      needsPower: true,
      work: (vm, { input }) => power.reboot(vm, readTimeout(input)),
    }),
    action({ name: "reset", taskType: "qmreset", needsPower: true, work: (vm) => power.reset(vm) }),
  ];
}

/** Milliseconds; the parameter is in seconds. */
function readTimeout(input: Input): number {
  const seconds = optionalInteger(input, "timeout");
  return seconds === undefined ? SHUTDOWN_TIMEOUT_MS : seconds * 1000;
}
