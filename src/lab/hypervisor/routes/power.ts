import { ApiError } from "../api/api-error.ts";
import { type Input, isTrue, optionalInteger } from "../api/input.ts";
import { failToLock, hasQuorum } from "../api/quorum.ts";
import { type Call, type Route, onMachine } from "../api/route.ts";
import { assertHardwareExists } from "../config/hardware.ts";
import { agentEnabled, cards, vmMemory } from "../config/machine-config.ts";
import type { Datacenter } from "../datacenter.ts";
import { listedStatus, machineStatus } from "../inventory/machine-status.ts";
import type { VmRecord } from "../inventory/record.ts";
import { parseVmId } from "./parameters.ts";
import { nextOptions } from "../config/pending.ts";

/** Milliseconds that a shutdown waits by default, as in Proxmox. */
const SHUTDOWN_TIMEOUT_MS = 60_000;

interface PowerAction {
  readonly name: string;
  readonly taskType: string;
  readonly work: (vm: VmRecord, call: Call, log: (line: string) => void) => Promise<void>;
  /** For a machine under HA, the task that only queues the request. */
  readonly request?: "hastart" | "hastop";
  /** If the machine is off, the request itself fails rather than its task. */
  readonly needsPower?: boolean;
}

export function powerRoutes(datacenter: Datacenter): readonly Route[] {
  const { fleet, power, tasks, file, highAvailability, settings } = datacenter;
  const action = ({ name, taskType, work, request, needsPower = false }: PowerAction): Route => ({
    method: "POST",
    path: `nodes/:host/qemu/:vmid/status/${name}`,
    permission: onMachine("VM.PowerMgmt"),
    handle: async (call) => {
      const timeout = readTimeout(call.input);
      const [host, vmid] = [call.path("host"), parseVmId(call.path("vmid"))];
      if (needsPower && !(await power.isOn(vmid))) throw new ApiError(500, `VM ${vmid} not running`);
      if (request !== undefined && highAvailability.manages(vmid)) {
        const task = { host, type: request, id: String(vmid), user: call.user };
        return tasks.begin(task, async (log) => {
          const wait = name === "stop" ? 0 : timeout;
          if (hasQuorum(settings)) return highAvailability.request(vmid, request, wait);
          log(await failToLock(settings, "domain-ha"));
          throw new Error(
            `command 'ha-manager crm-command stop vm:${vmid} ${wait / 1000}' failed: exit code 13`,
          );
        });
      }
      // The task finds out whether there is such a machine, and whether it can do this.
      return tasks.begin({ host, type: taskType, id: String(vmid), user: call.user }, (log) =>
        power.queue.run(vmid, () => work(fleet.unlocked(host, vmid), call, log)),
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
          ha: highAvailability.manages(vm.vmid) ? { managed: 1, state: null } : { managed: 0 },
          ...(status.status === "running" ? { nics: Object.fromEntries(taps) } : {}),
          ...(agentEnabled(vm) ? { agent: 1 } : {}),
        };
      },
    },
    action({
      name: "start",
      taskType: "qmstart",
      request: "hastart",
      work: (vm, _call, log) => startMachine(datacenter, vm, log),
    }),
    action({ name: "stop", taskType: "qmstop", request: "hastop", work: (vm) => power.stop(vm) }),
    action({
      name: "shutdown",
      taskType: "qmshutdown",
      request: "hastop",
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

export async function startMachine(
  { power, settings }: Datacenter,
  vm: VmRecord,
  log?: (line: string) => void,
): Promise<void> {
  if (vm.template) throw new Error("you can't start a vm if it's a template");
  if (vm.onWanted && (await power.isOn(vm.vmid))) throw new Error(`VM ${vm.vmid} already running`);
  assertHardwareExists(settings, vm);
  const { cores = Infinity, memory = Infinity } = settings.capacity ?? {};
  const options = nextOptions(vm);
  if (Number(options["cores"] ?? 1) > cores)
    throw new Error(`MAX ${cores} vcpus allowed per VM on this node`);
  if (vmMemory({ ...vm, options }) * 1024 ** 2 > memory) {
    log?.("generating cloud-init ISO");
    log?.("kvm: cannot set up guest memory 'pc.ram': Cannot allocate memory");
    throw new Error("start failed: QEMU exited with code 1");
  }
  await power.start(vm);
}

/** Milliseconds; the parameter is in seconds. */
function readTimeout(input: Input): number {
  const seconds = optionalInteger(input, "timeout");
  return seconds === undefined ? SHUTDOWN_TIMEOUT_MS : seconds * 1000;
}
