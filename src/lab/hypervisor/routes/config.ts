import { sha1 } from "../../../support/sha1.ts";
import { ApiError } from "../api/api-error.ts";
import { requiredText } from "../api/input.ts";
import { type Call, type Route, onMachine } from "../api/route.ts";
import { changeConfiguration } from "../config/change.ts";
import { assertConfigAccess } from "../config/config-access.ts";
import type { Configuration } from "../config/configuration.ts";
import { linkUp } from "../config/machine-config.ts";
import { showOption } from "../config/options.ts";
import { nextOptions, splitOptions } from "../config/pending.ts";
import type { Datacenter } from "../datacenter.ts";
import { visibleOptions } from "../inventory/machine-status.ts";
import type { VmRecord } from "../inventory/record.ts";
import { parseVmId } from "./parameters.ts";
import { findTagRefusal } from "./tag-access.ts";

export function configRoutes(datacenter: Datacenter): readonly Route[] {
  const { fleet, tasks, power, file, settings } = datacenter;
  const find = ({ path }: Call) => fleet.get(path("host"), parseVmId(path("vmid")));
  const wanted = (vm: VmRecord, { input }: Call): Configuration => {
    const { vmid, host } = vm;
    if ((input.get("digest") ?? digestOf(vm)) !== digestOf(vm))
      throw new Error("checksum mismatch (file change by other user?)");
    const reverted = input.get("revert")?.split(",") ?? [];
    const pending = Object.fromEntries(
      Object.entries(vm.pending ?? {}).filter(([key]) => !reverted.includes(key)),
    );
    const before = { options: nextOptions({ ...vm, pending }), volumes: file.state.volumes };
    return changeConfiguration(before, input, { vmid, host, settings });
  };
  /** The machine that a call may change, checked before its task or its place in the queue begins. */
  const checked = (call: Call): VmRecord => {
    const { path, input, access } = call;
    const vmid = parseVmId(path("vmid"));
    if (input.size === 0) throw new ApiError(500, "no options specified");
    assertConfigAccess(access, vmid, input, fleet.has(vmid) ? find(call).options : {});
    const vm = fleet.unlocked(path("host"), vmid);
    const refusal = findTagRefusal(datacenter, access, input, vm.options);
    if (refusal !== undefined) throw refusal;
    const unused = /\bunused\d+/.exec(input.get("delete") ?? "")?.[0];
    if (unused !== undefined && vm.options["protection"] === "1")
      throw new ApiError(500, `can't remove unused disk '${vm.options[unused]}' - protection mode enabled`);
    try {
      wanted(vm, call);
    } catch (error) {
      // Invalid parameters are rejected immediately; errors on the host fail the task.
      if (error instanceof ApiError) throw error;
    }
    return vm;
  };
  const apply = async (vm: VmRecord, call: Call) => {
    const isOn = await power.isOn(vm.vmid);
    const { options, volumes } = wanted(vm, call);
    // Before anything is awaited: other machines change the volumes at the same time.
    file.state.volumes = volumes;
    const wasUp = linkUp(vm);
    delete vm.pending;
    if (isOn) {
      const split = splitOptions(vm.options, options);
      vm.options = split.options;
      if (Object.keys(split.pending).length > 0) vm.pending = split.pending;
    } else vm.options = options;
    vm.template = options["template"] === "1";
    await file.save();
    if (linkUp(vm) !== wasUp) await power.setLink(vm, !wasUp);
  };
  const change = (call: Call) => {
    const vm = checked(call);
    return power.queue.run(vm.vmid, () => apply(vm, call));
  };
  return [
    {
      method: "GET",
      path: "nodes/:host/qemu/:vmid/config",
      permission: onMachine("VM.Audit"),
      handle: (call) => echo(find(call), call.input.get("current") === "1"),
    },
    {
      method: "GET",
      path: "nodes/:host/qemu/:vmid/pending",
      permission: onMachine("VM.Audit"),
      handle: (call) => pendingRows(find(call)),
    },
    {
      method: "PUT",
      path: "nodes/:host/qemu/:vmid/config",
      handle: change,
    },
    {
      method: "PUT",
      path: "nodes/:host/qemu/:vmid/unlink",
      handle: (call) => change({ ...call, input: new Map([["delete", requiredText(call.input, "idlist")]]) }),
    },
    {
      method: "POST",
      path: "nodes/:host/qemu/:vmid/config",
      handle: (call) => {
        const vm = checked(call);
        const request = { host: vm.host, type: "qmconfig", id: String(vm.vmid), user: call.user };
        return tasks.begin(request, () => power.queue.run(vm.vmid, () => apply(vm, call)));
      },
    },
    {
      method: "PUT",
      path: "nodes/:host/qemu/:vmid/cloudinit",
      permission: onMachine("VM.Config.Cloudinit"),
      handle: (call) => {
        fleet.unlocked(call.path("host"), parseVmId(call.path("vmid")));
        return null;
      },
    },
  ];
}

/** A machine's configuration as Proxmox shows it: by default with the changes that wait for a start. */
function echo(vm: VmRecord, current: boolean): object {
  const visible = visibleOptions(vm);
  const options = current ? visible : nextOptions({ ...vm, options: visible });
  const shown = Object.entries(options).map(([key, value]) => [key, showOption(key, value)] as const);
  const digest = digestOf(vm);
  return { ...Object.fromEntries(shown), digest, ...(vm.lock === undefined ? {} : { lock: vm.lock }) };
}

function digestOf(vm: VmRecord): string {
  return sha1(JSON.stringify([vm.options, vm.pending]));
}

/** Each option with its current and pending value. */
function pendingRows(vm: VmRecord): readonly object[] {
  const { pending = {} } = vm;
  const options = visibleOptions(vm);
  const keys = [...new Set([...Object.keys(options), ...Object.keys(pending)])].sort();
  return keys.map((key) => {
    const [value, next] = [options[key], pending[key]];
    return {
      key,
      ...(value === undefined ? {} : { value: showOption(key, value) }),
      ...(next === null ? { delete: 1 } : {}),
      ...(typeof next === "string" ? { pending: showOption(key, next) } : {}),
    };
  });
}
