import { setTimeout as delay } from "node:timers/promises";
import { ApiError } from "../api/api-error.ts";
import type { Call, Route } from "../api/route.ts";
import { agentEnabled, cards, vmName } from "../config/machine-config.ts";
import type { Datacenter } from "../datacenter.ts";
import type { VmRecord } from "../inventory/record.ts";
import { REFUSAL_DELAY_MS } from "../settings.ts";
import { parseVmId } from "./parameters.ts";

const LOOPBACK = {
  name: "lo",
  "hardware-address": "00:00:00:00:00:00",
  "ip-addresses": [{ "ip-address": "127.0.0.1", "ip-address-type": "ipv4", prefix: 8 }],
};

/** The guest agent. Containers have none: the responses come from the machine's configuration. */
export function agentRoutes({ fleet, power, settings }: Datacenter): readonly Route[] {
  const answering = async ({ path }: Call): Promise<VmRecord> => {
    const vm = fleet.get(path("host"), parseVmId(path("vmid")));
    if (!agentEnabled(vm)) throw new ApiError(500, "No QEMU guest agent configured");
    if (!(await power.isOn(vm.vmid))) throw new ApiError(500, `VM ${vm.vmid} is not running`);
    if (settings.outages?.agents?.has(vm.vmid) === true) {
      await delay(settings.timing?.refusalDelay ?? REFUSAL_DELAY_MS);
      throw new ApiError(500, "QEMU guest agent is not running");
    }
    return vm;
  };
  return [
    {
      method: "POST",
      path: "nodes/:host/qemu/:vmid/agent/ping",
      permission: mayAsk,
      handle: async (call) => {
        await answering(call);
        return { result: {} };
      },
    },
    {
      method: "GET",
      path: "nodes/:host/qemu/:vmid/agent/network-get-interfaces",
      permission: mayAsk,
      handle: async (call) => ({ result: [LOOPBACK, ...interfaces(await answering(call))] }),
    },
    {
      method: "GET",
      path: "nodes/:host/qemu/:vmid/agent/get-osinfo",
      permission: mayAsk,
      handle: async (call) => {
        const vm = await answering(call);
        return { result: { id: "talos", name: "Talos", "pretty-name": `Talos (${vmName(vm)})` } };
      },
    },
  ];
}

function interfaces(vm: VmRecord): readonly object[] {
  return cards(vm.options).map(({ mac, address }, index) => {
    const [ip = "", prefix = ""] = (address ?? "").split("/");
    return {
      name: `eth${index}`,
      "hardware-address": mac.toLowerCase(),
      "ip-addresses":
        address === undefined
          ? []
          : [{ "ip-address": ip, "ip-address-type": "ipv4", prefix: Number(prefix) }],
    };
  });
}

function mayAsk(access: Call["access"], path: Call["path"]): void {
  access.assertAllowsAny(`/vms/${path("vmid")}`, "VM.GuestAgent.Audit", "VM.GuestAgent.Unrestricted");
}
