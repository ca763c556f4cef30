import { sha1 } from "../../../support/sha1.ts";
import { type Call, onMachine, type Route } from "../api/route.ts";
import type { Datacenter } from "../datacenter.ts";
import { parseVmId } from "./parameters.ts";

/** Lists what `settings.extras` gives a machine. None of it has an effect in the lab. */
export function machineExtraRoutes({ settings, fleet, power }: Datacenter): readonly Route[] {
  const find = ({ path }: Call) => {
    const { vmid } = fleet.get(path("host"), parseVmId(path("vmid")));
    const extras = settings.extras?.get(vmid) ?? {};
    return { ...extras, vmid, digest: sha1(JSON.stringify(extras)) };
  };
  return [
    {
      method: "GET",
      path: "nodes/:host/qemu/:vmid/snapshot",
      permission: onMachine("VM.Audit"),
      handle: async (call) => {
        const { snapshots = [], vmid, digest } = find(call);
        const running = Number(await power.isOn(vmid));
        return [
          ...snapshots.map((name) => ({ name, snaptime: 0, description: "", vmstate: 0 })),
          { name: "current", description: "You are here!", parent: snapshots.at(-1), running, digest },
        ];
      },
    },
  ];
}
