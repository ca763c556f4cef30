import { readLabStatus, type StoppedLab } from "../../../features/lab/status.ts";
import { bringLabUp, type LabUpOptions } from "../../../features/lab/up.ts";
import { formatBytes, formatCount } from "../../../support/format.ts";
import { createResult } from "../../create-result.ts";
import type { FileFlags, OutputFlags } from "../../flags.ts";
import { createCommand, type ResultOf } from "../../output.ts";
import { formatTable } from "../../table.ts";

export const startLabByName = createCommand(
  async (context, flags: LabUpOptions & OutputFlags, name?: string) => {
    const data = await bringLabUp(context, name, flags);
    const { lab, endpoint, environment, machines } = data;
    return createResult({
      kind: "LabUp",
      data,
      text: [
        `Lab ${lab} is up: a Proxmox VE API at ${endpoint}, ${formatCount(machines.length, "machine")}`,
        `For Terraform and other clients: set -a; . ${environment}; set +a`,
        "It sets PROXMOX_VE_ENDPOINT, PROXMOX_VE_API_TOKEN and SSL_CERT_FILE; only root can read it.",
        "Next: castle up, castle lab status",
      ].join("\n"),
    });
  },
);

/** Exit code 3 if the lab is not up. */
export const showLab = createCommand(async (context, { file }: FileFlags & OutputFlags, name?: string) => {
  const status = await readLabStatus(context, file, name);
  if (!status.up) return formatStoppedLab(status);
  const { uplink, ...data } = status;
  const { lab, pid, endpoint, network, hosts, machines, memory, forwards } = data;
  const rows = machines.map((machine) => [
    machine.name,
    String(machine.vmid),
    machine.host,
    machine.state,
    machine.addresses.join(", "),
    { none: "container", kvm: "qemu (KVM)", tcg: "qemu (emulated)" }[machine.accelerator ?? "none"],
  ]);
  return createResult({
    kind: "LabStatus",
    data: {
      ...data,
      internet: uplink?.internet ?? false,
      ...(uplink && { imageCache: { folder: uplink.cache, bytes: uplink.cacheBytes } }),
    },
    text: [
      `Lab ${lab} is up: process ${pid}, Proxmox VE API at ${endpoint}`,
      `  network ${network.cidr} behind ${network.gateway}, hosts ${hosts.join(", ")}`,
      `  machine memory: ${formatBytes(memory)}`,
      ...(uplink === undefined
        ? []
        : [
            `  internet: ${uplink.internet}${uplink.upstreams === "" ? "" : `, with CASTLE_LAB_UPSTREAMS=${uplink.upstreams}`}`,
            `  image cache of all labs: ${formatBytes(uplink.cacheBytes)} in ${uplink.cache} (safe to delete)`,
          ]),
      ...forwards.map(({ name, port }) => `  127.0.0.1:${port} forwards to ${name}`),
      "",
      formatTable([["MACHINE", "VMID", "HOST", "STATE", "ADDRESS", "DRIVER"], ...rows]),
    ].join("\n"),
  });
});

function formatStoppedLab({ lab, folder, keptMachines, remains }: StoppedLab): ResultOf<"LabStatus"> {
  const left = {
    data: `; its data is kept in ${folder}. Next: castle up`,
    files: `; some of its files or processes are left on this host. Next: castle lab up ${lab} starts it again, and castle lab down ${lab} removes it`,
    nothing: ". Next: castle lab up",
  };
  const state =
    keptMachines > 0
      ? `; the disks of ${keptMachines} machines are kept. Next: castle lab up ${lab}`
      : left[remains];
  return createResult({
    kind: "LabStatus",
    data: { lab, up: false, hosts: [], machines: [], memory: 0, forwards: [] },
    text: `Lab ${lab} is not up${state}`,
    exit: 3,
  });
}
