import { availableParallelism, cpus, freemem, loadavg, totalmem, uptime } from "node:os";
import { type Call, type Route, onHost } from "../api/route.ts";
import type { Datacenter } from "../datacenter.ts";

export function hostRoutes({ settings }: Datacenter): readonly Route[] {
  return [
    {
      method: "GET",
      path: "nodes/:host/status",
      permission: onHost("Sys.Audit"),
      handle: () => ({
        uptime: Math.floor(uptime()),
        loadavg: loadavg().map((load) => load.toFixed(2)),
        memory: { total: totalmem(), free: freemem(), used: totalmem() - freemem() },
        cpuinfo: {
          cpus: availableParallelism(),
          cores: availableParallelism(),
          sockets: 1,
          model: cpus()[0]?.model ?? "unknown",
        },
        cpu: load(),
        pveversion: "pve-manager/9.2.11/castle-lab",
      }),
    },
    {
      method: "GET",
      path: "nodes/:host/network",
      handle: ({ path, input, access }) => {
        const address = settings.hostApis?.get(path("host"))?.address;
        const type = input.get("type");
        if (type !== undefined && !["bridge", "any_bridge", "any_local_bridge"].includes(type)) return [];
        return settings.bridges
          .filter((iface) => access.allowsAny(`/sdn/zones/localnetwork/${iface}`, "SDN.Audit", "SDN.Use"))
          .map((iface) => ({
            ...BRIDGE,
            ...(address !== undefined && { address, cidr: `${address}/24` }),
            ...(settings.hasAnyHardware === true && { mtu: "65520" }),
            ...settings.bridgeOptions?.[iface],
            iface,
          }));
      },
    },
    {
      method: "GET",
      path: "cluster/mapping/:type",
      handle: ({ path, input, access }) =>
        (settings.mappings ?? [])
          .filter(({ type }) => type === path("type"))
          .filter(({ type, id }) =>
            access.allowsAny(`/mapping/${type}/${id}`, "Mapping.Audit", "Mapping.Modify", "Mapping.Use"),
          )
          .map(({ fault, ...mapping }) => {
            const checks =
              fault === undefined ? [] : [{ severity: "error", message: `Invalid configuration: ${fault}` }];
            return input.has("check-node") ? { ...mapping, checks } : mapping;
          }),
    },
  ];
}

/** The first bridge as the Proxmox installer creates it, with an address from a documentation range. */
const BRIDGE = {
  type: "bridge",
  active: 1,
  autostart: 1,
  method: "static",
  method6: "manual",
  families: ["inet"],
  address: "192.0.2.1",
  netmask: "24",
  cidr: "192.0.2.1/24",
  bridge_ports: "eno1",
  bridge_stp: "off",
  bridge_fd: "0",
  priority: 3,
};

/** A host as lists show it. All hosts of a lab are one machine, so they show the same numbers. */
export function hostSummary(
  { fingerprint, settings }: Datacenter,
  host: string,
  access: Call["access"],
): object {
  const online = settings.outages?.hosts?.has(host) !== true;
  const { cores = availableParallelism(), memory = totalmem() } = settings.capacity ?? {};
  const audit = access.allows(`/nodes/${host}`, "Sys.Audit");
  return {
    id: `node/${host}`,
    node: host,
    type: "node",
    status: online ? "online" : "offline",
    level: "",
    ssl_fingerprint: settings.hostApis?.get(host)?.fingerprint ?? fingerprint,
    ...(audit ? { maxcpu: cores, maxmem: memory, maxdisk: 0 } : {}),
    ...(audit && online
      ? { cpu: load(), mem: totalmem() - freemem(), disk: 0, uptime: Math.floor(uptime()) }
      : {}),
  };
}

function load(): number {
  return Math.min(1, (loadavg()[0] ?? 0) / availableParallelism());
}
