import { ApiError, parameterError } from "../api/api-error.ts";
import { requiredText } from "../api/input.ts";
import type { Call, Route } from "../api/route.ts";
import type { Datacenter } from "../datacenter.ts";

/** Pools nest up to three levels deep. */
const NAME = /^[A-Za-z0-9][-\w.]*(?:\/[A-Za-z][-\w.]*){0,2}$/;

/** Clients read pools on every refresh. In the lab, a machine leaves its pool only when it is deleted. */
export function poolRoutes({ file, fleet }: Datacenter): readonly Route[] {
  const { pools } = file.state;
  const listMembers = (id: string) =>
    fleet
      .all()
      .filter(({ pool }) => pool === id)
      .map(({ vmid, host }) => ({ id: `qemu/${vmid}`, type: "qemu", vmid, node: host }));
  const existing = (call: Call, verb: string): string => {
    const id = allowedPool(call);
    if (!pools.has(id)) throw new ApiError(500, `${verb} failed: pool '${id}' does not exist`);
    return id;
  };
  return [
    {
      method: "GET",
      path: "pools",
      handle: ({ input, access }) => {
        const poolid = input.get("poolid");
        if (poolid === undefined) {
          return [...pools]
            .filter(([id]) => access.allows(`/pool/${id}`, "Pool.Audit"))
            .map(([id, comment]) => ({ poolid: id, comment }));
        }
        if (!pools.has(poolid)) throw new ApiError(500, `pool '${poolid}' does not exist`);
        return [{ poolid, comment: pools.get(poolid), members: listMembers(poolid) }];
      },
    },
    {
      method: "POST",
      path: "pools",
      handle: async (call) => {
        const id = allowedPool(call);
        if (!NAME.test(id))
          throw parameterError({ poolid: "invalid format - value does not look like a pool" });
        // No await between the check and the creation, so only one of two concurrent calls succeeds.
        if (pools.has(id)) throw new ApiError(500, `create pool failed: pool '${id}' already exists`);
        const parent = /^(.+)\//.exec(id)?.[1];
        if (parent !== undefined && !pools.has(parent))
          throw new ApiError(500, `create pool failed: parent '${parent}' of pool '${id}' does not exist`);
        pools.set(id, call.input.get("comment") ?? "");
        await file.save();
      },
    },
    {
      method: "PUT",
      path: "pools",
      handle: async (call) => {
        const id = existing(call, "update pools");
        const added = call.input.get("vms")?.split(",") ?? [];
        for (const vm of fleet.all().filter(({ vmid }) => added.includes(String(vmid)))) {
          call.access.assertAllowsAny(`/vms/${vm.vmid}`, "Permissions.Modify", "VM.Allocate");
          if (vm.pool !== undefined)
            throw new ApiError(500, `update pools failed: VM ${vm.vmid} is already a pool member`);
          vm.pool = id;
        }
        pools.set(id, call.input.get("comment") ?? pools.get(id) ?? "");
        await file.save();
      },
    },
    {
      method: "DELETE",
      path: "pools",
      handle: async (call) => {
        pools.delete(existing(call, "delete pool"));
        await file.save();
      },
    },
  ];
}

/** The pool that a call is about. @throws ApiError 403 */
function allowedPool({ input, access }: Call): string {
  const id = requiredText(input, "poolid");
  access.assertAllows(`/pool/${id}`, "Pool.Allocate");
  return id;
}
