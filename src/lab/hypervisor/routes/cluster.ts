import { parameterError } from "../api/api-error.ts";
import { optionalInteger } from "../api/input.ts";
import { hasQuorum } from "../api/quorum.ts";
import type { Call, Route } from "../api/route.ts";
import type { Datacenter } from "../datacenter.ts";
import { machineMarks, type MachineStatus } from "../inventory/machine-status.ts";
import type { VmRecord } from "../inventory/record.ts";
import type { Container } from "../settings.ts";
import { hostSummary } from "./hosts.ts";
import { listTagRules } from "./tag-access.ts";

/** The release whose answers this API is compared with. */
const VERSION = { version: "9.2.11", release: "9.2", repoid: "castle-lab" };

export function clusterRoutes(datacenter: Datacenter): readonly Route[] {
  const { settings, fleet } = datacenter;
  return [
    { method: "GET", path: "version", handle: () => VERSION },
    {
      method: "GET",
      path: "nodes",
      handle: ({ access }) => settings.hosts.map((host) => hostSummary(datacenter, host, access)),
    },
    {
      method: "GET",
      path: "cluster/nextid",
      handle: ({ input }) => {
        const vmid = optionalInteger(input, "vmid");
        if (vmid === undefined) return String(fleet.nextId());
        if (fleet.isTaken(vmid)) throw parameterError({ vmid: `VM ${vmid} already exists` });
        return String(vmid);
      },
    },
    {
      method: "GET",
      path: "cluster/resources",
      handle: ({ input, access }) => {
        const type = input.get("type");
        const wanted = (name: string) => type === undefined || type === name;
        return [
          ...(wanted("vm") ? guestResources(datacenter, access) : []),
          ...(wanted("node") ? settings.hosts.map((host) => hostSummary(datacenter, host, access)) : []),
          ...(wanted("storage") ? storageResources(datacenter, access) : []),
        ];
      },
    },
    { method: "GET", path: "cluster/options", handle: ({ access }) => listTagRules(datacenter, access) },
    {
      method: "GET",
      path: "cluster/status",
      permission: (access) => access.assertAllows("/", "Sys.Audit"),
      handle: () => [
        {
          type: "cluster",
          id: "cluster",
          name: "castle-lab",
          nodes: settings.hosts.length,
          quorate: Number(hasQuorum(settings)),
          version: 1,
        },
        ...settings.hosts.map((name, index) => ({
          type: "node",
          id: `node/${name}`,
          name,
          nodeid: index + 1,
          ip: settings.hostApis?.get(name)?.address ?? "127.0.0.1",
          local: index === 0 ? 1 : 0,
          online: settings.outages?.hosts?.has(name) === true ? 0 : 1,
          level: "",
        })),
      ],
    },
  ];
}

function guestResources(
  { fleet, statistics, settings, highAvailability }: Datacenter,
  access: Call["access"],
): readonly object[] {
  const machine = (vm: VmRecord) => ({
    id: `qemu/${vm.vmid}`,
    type: "qemu",
    vmid: vm.vmid,
    node: vm.host,
    status: "unknown",
    ...usageFields(statistics.of(vm.vmid), vm.template),
    ...machineMarks(vm),
    pool: vm.pool,
    hastate: highAvailability.state(vm.vmid),
  });
  const isVisible = ({ vmid }: { readonly vmid: number }) => access.allows(`/vms/${vmid}`, "VM.Audit");
  const containers = (settings.containers ?? []).filter(isVisible);
  return [...fleet.all().filter(isVisible).map(machine), ...containers.map(containerResource)];
}

function containerResource({ vmid, host, name }: Container): object {
  return { id: `lxc/${vmid}`, type: "lxc", vmid, node: host, status: "running", name, template: 0 };
}

/** The cluster's field names for what a host measured. */
function usageFields(status: MachineStatus | undefined, template: boolean): object {
  if (status === undefined) return {};
  const { cpus, ...rest } = status;
  return { ...rest, maxcpu: cpus, template: template ? 1 : 0, diskread: 0, diskwrite: 0 };
}

function storageResources({ settings }: Datacenter, access: Call["access"]): readonly object[] {
  return settings.hosts.flatMap((node) =>
    settings.storages
      .filter(({ name }) =>
        access.allowsAny(`/storage/${name}`, "Datastore.Audit", "Datastore.AllocateSpace"),
      )
      .map(({ name, type, content, isShared = false }) => ({
        id: `storage/${node}/${name}`,
        type: "storage",
        node,
        storage: name,
        plugintype: type,
        content: content.join(","),
        shared: Number(isShared),
        status: "available",
      })),
  );
}
