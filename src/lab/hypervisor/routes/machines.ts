import { randomUUID } from "node:crypto";
import { forbidden } from "../api/access.ts";
import { ApiError } from "../api/api-error.ts";
import { isTrue, requiredInteger } from "../api/input.ts";
import { type Call, type Route, onMachine } from "../api/route.ts";
import { changeConfiguration } from "../config/change.ts";
import { assertAllocateAccess, assertConfigAccess } from "../config/config-access.ts";
import type { Configuration } from "../config/configuration.ts";
import type { Datacenter } from "../datacenter.ts";
import { listedStatus, machineStatus } from "../inventory/machine-status.ts";
import { type VmRecord, hasForeignLock, newRecord } from "../inventory/record.ts";
import { assertValidVmId, parseVmId } from "./parameters.ts";
import { findTagRefusal } from "./tag-access.ts";

/** Machines as a whole: list, create, delete, migrate. */
export function machineRoutes(datacenter: Datacenter): readonly Route[] {
  const { fleet, tasks, power, file, settings, memberships } = datacenter;
  return [
    {
      method: "GET",
      path: "nodes/:host/qemu",
      handle: ({ path, access }) =>
        Promise.all(
          fleet
            .all()
            .filter((vm) => vm.host === path("host") && access.allows(`/vms/${vm.vmid}`, "VM.Audit"))
            .map(async (vm) => listedStatus(vm, await machineStatus(vm, power, file.state.volumes))),
        ),
    },
    { method: "POST", path: "nodes/:host/qemu", handle: (call) => create(datacenter, call) },
    {
      method: "DELETE",
      path: "nodes/:host/qemu/:vmid",
      permission: onMachine("VM.Allocate"),
      handle: async ({ path, input, user }) => {
        const vm = fleet.get(path("host"), parseVmId(path("vmid")));
        if (vm.options["protection"] === "1") {
          throw new ApiError(500, `can't remove VM ${vm.vmid} - protection mode enabled`);
        }
        const purges = isTrue(input.get("purge"));
        if (!purges && memberships.managed.has(vm.vmid))
          throw new ApiError(
            500,
            `unable to remove VM ${vm.vmid} - used in HA resources and purge parameter not set.`,
          );
        if (!purges && memberships.replications.some(({ guest }) => guest === vm.vmid))
          throw new ApiError(
            500,
            `There is a replication job for guest '${vm.vmid}' - Please remove that first.`,
          );
        if (await power.isOn(vm.vmid)) throw new ApiError(500, `VM ${vm.vmid} is running - destroy failed`);
        const request = { host: vm.host, type: "qmdestroy", id: String(vm.vmid), user };
        return tasks.begin(request, () =>
          power.queue.run(vm.vmid, async () => {
            if (hasForeignLock(vm)) fleet.unlocked(vm.host, vm.vmid);
            memberships.remove(vm.vmid, purges);
            settings.extras?.delete(vm.vmid);
            delete settings.grants?.[`/vms/${vm.vmid}`];
            if (fleet.has(vm.vmid)) await fleet.remove(vm, isTrue(input.get("destroy-unreferenced-disks")));
          }),
        );
      },
    },
    {
      method: "POST",
      path: "nodes/:host/qemu/:vmid/migrate",
      permission: onMachine("VM.Migrate"),
      handle: (call) => migrate(datacenter, call),
    },
  ];
}

async function create(datacenter: Datacenter, { path, input, user, access }: Call): Promise<string> {
  const { fleet, tasks, power } = datacenter;
  const host = path("host");
  const vmid = requiredInteger(input, "vmid");
  assertValidVmId(vmid);
  const pool = input.get("pool") || undefined;
  if (pool !== undefined && !datacenter.file.state.pools.has(pool))
    throw forbidden(`pool '${pool}' does not exist`);
  const configuration = newConfiguration(datacenter, { vmid, host }, input);
  assertAllocateAccess(access.assumeMember(vmid, pool), vmid);
  assertConfigAccess(access.assumeMember(vmid, pool), vmid, input);
  fleet.assertFree(vmid);
  const request = { host, type: "qmcreate", id: String(vmid), user };
  const fail = (cause: Error) => {
    const reason = cause instanceof ApiError ? `${cause.status} ${cause.message}` : cause.message;
    return tasks.begin(request, () => Promise.reject(new Error(`unable to create VM ${vmid} - ${reason}`)));
  };
  if (configuration instanceof Error) return fail(configuration);
  // The task checks the tags before the machine joins its pool.
  if (input.has("tags") && !access.allows(`/vms/${vmid}`, "VM.Config.Options"))
    return fail(forbidden(`/vms/${vmid}, VM.Config.Options`));
  const refusal = findTagRefusal(datacenter, access, input);
  if (refusal !== undefined) return fail(refusal);
  const { options, volumes } = configuration;
  const vm: VmRecord = {
    ...newRecord(vmid, host),
    options,
    lock: "create",
    ...(pool !== undefined && { pool }),
  };
  if (options["template"] === "1") vm.template = true;
  await fleet.reserve(vm, volumes);
  return tasks.begin(request, (log) =>
    power.queue.run(vmid, async () => {
      await fleet.complete(vm).catch((cause: unknown) => {
        const reason = cause instanceof Error ? cause.message : String(cause);
        throw new Error(`unable to create VM ${vmid} - ${reason}`, { cause });
      });
      log(`VM ${vmid} created`);
      if (isTrue(input.get("start"))) await power.start(vm);
    }),
  );
}

/** The configuration that a new machine gets, or why its host cannot make it. @throws ApiError 400 */
function newConfiguration(
  { settings, file }: Datacenter,
  target: { readonly vmid: number; readonly host: string },
  input: Call["input"],
): Configuration | Error {
  const made = {
    smbios1: `uuid=${randomUUID()}`,
    vmgenid: randomUUID(),
    meta: `creation-qemu=10.0.13,ctime=${Math.floor(Date.now() / 1000)}`,
  };
  try {
    const empty = { options: made, volumes: file.state.volumes };
    return changeConfiguration(empty, input, { ...target, settings });
  } catch (error) {
    // Invalid parameters are rejected immediately; errors on the host fail the task.
    if (error instanceof ApiError || !(error instanceof Error)) throw error;
    return error;
  }
}

async function migrate({ fleet, tasks, power, settings }: Datacenter, call: Call): Promise<string> {
  const { path, input, user } = call;
  const vm = fleet.unlocked(path("host"), parseVmId(path("vmid")));
  const target = input.get("target") ?? "";
  if (target === vm.host) throw new ApiError(500, "target is local node.");
  if (!settings.hosts.includes(target)) throw new ApiError(500, `no such cluster node '${target}'`);
  if ((await power.isOn(vm.vmid)) && input.get("online") !== "1") {
    throw new ApiError(500, "can't migrate running VM without --online");
  }
  return tasks.begin({ host: vm.host, type: "qmigrate", id: String(vm.vmid), user }, () =>
    power.queue.run(vm.vmid, () => fleet.move(vm, target)),
  );
}
