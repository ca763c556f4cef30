import { join } from "node:path";
import { labFoldersFor } from "../../../cluster/context/context.ts";
import {
  assertLabVersions,
  assertRoot,
  buildLabSettings,
  hasOnlyKeptData,
  labExists,
  listMachinesOnDisk,
  resolveLabParts,
  startLab,
} from "../../../cluster/context/lab.ts";
import { resolveUplink } from "../../../cluster/context/lab-uplink.ts";
import { openCastleParts, openParts } from "../../../cluster/context/parts.ts";
import { readSpecFile } from "../../../cluster/context/spec-file.ts";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { ImageStore } from "../../../clients/registry/image-store.ts";
import type { LabMachine } from "../../../lab/daemon/control-protocol.ts";
import { findLab, type RunningLab } from "../../../lab/daemon/launch.ts";
import { type LabSettings, readLabVersions, readSettings } from "../../../lab/daemon/settings.ts";
import type { LabFolders } from "../../../lab/folders.ts";
import type { Castle } from "../../../spec/castle.ts";
import type { LabHypervisor } from "../../../spec/hypervisor.ts";
import { dropDomain } from "../../../spec/identity.ts";
import { formatBytes } from "../../../support/format.ts";
import { writeFileAtomic } from "../../../support/write-file.ts";
import type { Context } from "../../context.ts";
import type { FileFlags, OutputFlags } from "../../flags.ts";
import { createCommand, type ResultOf } from "../../output.ts";
import { ensureLabParts } from "../../../cluster/context/prerequisites.ts";
import { formatTable } from "../../table.ts";

interface UpFlags extends FileFlags, OutputFlags {
  readonly installTools: boolean;
}

/** Starts an empty hypervisor, or the lab from before a restart of the host, with the machines that were on. */
export const startLabByName = createCommand(
  async (context, { file, installTools }: UpFlags, name?: string) => {
    assertRoot(context);
    const folders = await resolveLabFolders(context, file, name);
    const saved = await readSettings(folders);
    const settings =
      saved === undefined
        ? await createSettings(context, { file, folders, installTools })
        : await renewSettings(context, saved, installTools);
    const lab = await startLab(context, folders, settings);
    const { machines } = await lab.control.call("status", {});
    const files = await writeClientFiles(folders, lab);
    const { endpoint } = lab.descriptor.api;
    return {
      kind: "LabUp",
      data: { lab: folders.lab, endpoint, ...files, machines },
      text: [
        `Lab ${folders.lab} is up: a Proxmox VE API at ${endpoint}, ${machines.length} machines`,
        `For Terraform and other clients: set -a; . ${files.environment}; set +a`,
        "It sets PROXMOX_VE_ENDPOINT, PROXMOX_VE_API_TOKEN and SSL_CERT_FILE; only root can read it.",
        "Next: castle up, castle lab status",
      ].join("\n"),
    };
  },
);

interface NewLab {
  readonly file: string;
  readonly folders: LabFolders;
  readonly installTools: boolean;
}

/** A new lab gets its network, its hosts and its versions from the spec, but the name from the command line. */
async function createSettings(
  context: Context,
  { file, folders: { lab }, installTools }: NewLab,
): Promise<LabSettings> {
  const { castle, versionNotice } = await readSpecFile(context, file);
  assertLabVersions(castle);
  if (versionNotice !== undefined) context.report({ type: "warning", message: versionNotice });
  const hypervisor = { ...requireLabHypervisor(castle, file), lab };
  const parts = openCastleParts(context, castle);
  await ensureLabParts(context, parts, installTools);
  return buildLabSettings(context, castle, hypervisor, parts);
}

/** A restarted lab keeps its versions, regardless of the defaults for new clusters. */
async function renewSettings(
  context: Context,
  saved: LabSettings,
  installTools: boolean,
): Promise<LabSettings> {
  const parts = openParts(context, readLabVersions(saved));
  await ensureLabParts(context, parts, installTools);
  const uplink =
    saved.uplink && (await resolveUplink(context, { lab: saved.name, internet: saved.uplink.internet }));
  return { ...saved, uplink, ...(await resolveLabParts(context, parts)) };
}

/** Files with endpoint, token and certificate that only root can read: a token must not appear on a terminal. */
async function writeClientFiles(
  { state }: LabFolders,
  { descriptor: { api } }: RunningLab,
): Promise<{ readonly environment: string; readonly certificate: string }> {
  const environment = join(state, "client.env");
  const certificate = join(state, "client.pem");
  const lines = [
    `PROXMOX_VE_ENDPOINT='${api.endpoint}'`,
    `PROXMOX_VE_API_TOKEN='${api.token}'`,
    `SSL_CERT_FILE='${certificate}'`,
  ];
  await writeFileAtomic(certificate, api.certificate);
  await writeFileAtomic(environment, `${lines.join("\n")}\n`);
  return { environment, certificate };
}

/** Exit code 3 if the lab is not up. */
export const showLab = createCommand(async (context, { file }: FileFlags & OutputFlags, name?: string) => {
  const folders = await resolveLabFolders(context, file, name);
  const running = await findLab(folders);
  if (running === undefined) return formatStoppedLab(context, folders);
  const { machines, memory, forwards, pid } = await running.control.call("status", {});
  const { descriptor } = running;
  const uplink = await describeUplink(folders);
  const rows = machines.map((machine) => [
    machine.name,
    String(machine.vmid),
    machine.host,
    machine.state,
    machine.addresses.join(", "),
    { none: "container", kvm: "qemu (KVM)", tcg: "qemu (emulated)" }[machine.accelerator ?? "none"],
  ]);
  return {
    kind: "LabStatus",
    data: {
      lab: folders.lab,
      up: true,
      pid,
      endpoint: descriptor.api.endpoint,
      network: descriptor.network,
      hosts: descriptor.hosts,
      machines,
      memory,
      forwards,
      ...uplink.data,
    },
    text: [
      `Lab ${folders.lab} is up: process ${pid}, Proxmox VE API at ${descriptor.api.endpoint}`,
      `  network ${descriptor.network.cidr} behind ${descriptor.network.gateway}, hosts ${descriptor.hosts.join(", ")}`,
      `  machine memory: ${formatBytes(memory)}`,
      ...uplink.lines,
      ...forwards.map(({ name, port }) => `  127.0.0.1:${port} forwards to ${name}`),
      "",
      formatTable([["MACHINE", "VMID", "HOST", "STATE", "ADDRESS", "DRIVER"], ...rows]),
    ].join("\n"),
  };
});

async function describeUplink(folders: LabFolders) {
  const uplink = (await readSettings(folders))?.uplink;
  if (uplink === undefined) {
    return {
      data: { internet: false },
      lines: ["  internet: false, because an older version of castle started the lab; castle up turns it on"],
    };
  }
  const { internet, upstreams, cache: folder } = uplink;
  const bytes = await new ImageStore(folder).measure();
  return {
    data: { internet, imageCache: { folder, bytes } },
    lines: [
      `  internet: ${internet}${upstreams === "" ? "" : `, with CASTLE_LAB_UPSTREAMS=${upstreams}`}`,
      `  image cache of all labs: ${formatBytes(bytes)} in ${folder} (safe to delete)`,
    ],
  };
}

async function formatStoppedLab(context: Context, folders: LabFolders): Promise<ResultOf<"LabStatus">> {
  const { lab } = folders;
  const [machines, exists] = await Promise.all([listMachinesOnDisk(folders), labExists(context, lab)]);
  const left = (await hasOnlyKeptData(context, lab))
    ? `; its data is kept in ${folders.state}. Next: castle up`
    : `; some of its files or processes are left on this host. Next: castle lab up ${lab} starts it again, and castle lab down ${lab} removes it`;
  const state =
    machines.length > 0
      ? `; the disks of ${machines.length} machines are kept. Next: castle lab up ${lab}`
      : exists
        ? left
        : ". Next: castle lab up";
  return {
    kind: "LabStatus",
    data: { lab, up: false, hosts: [], machines: [], memory: 0, forwards: [] },
    text: `Lab ${lab} is not up${state}`,
    exit: 3,
  };
}

/** @throws CastleError lab/not-running */
export async function requireRunningLab(folders: LabFolders): Promise<RunningLab> {
  const running = await findLab(folders);
  if (running !== undefined) return running;
  throw new CastleError("lab/not-running", {
    message: `Lab ${folders.lab} is not up`,
    hint: `castle lab up ${folders.lab}`,
  });
}

/** By its name or VM ID. @throws CastleError lab/unknown-machine */
export async function findMachine(
  lab: string,
  control: RunningLab["control"],
  node: string,
): Promise<LabMachine> {
  const { machines } = await control.call("status", {});
  const machine =
    machines.find(({ name, vmid }) => name === node || String(vmid) === node) ??
    machines.find(({ name }) => dropDomain(name.toLowerCase()) === dropDomain(node.toLowerCase()));
  if (machine !== undefined) return machine;
  const names = machines.map(({ name }) => name).join(", ");
  throw new CastleError("lab/unknown-machine", {
    message: `Lab ${lab} has no machine ${node}; it has ${names === "" ? "none" : names}`,
    hint: `castle lab status ${lab}`,
  });
}

/** The lab with the given name, else that of the spec. @throws CastleError spec/…, lab/none, lan/name-invalid */
export async function resolveLabFolders(context: Context, file: string, lab?: string): Promise<LabFolders> {
  if (lab !== undefined) {
    if (!/^[a-z][a-z0-9-]{0,30}$/.test(lab)) {
      throw new CastleError("lan/name-invalid", {
        message: `${lab} is not a valid lab name: use lowercase letters, digits and hyphens, and start with a letter`,
      });
    }
    return labFoldersFor(context, lab);
  }
  const { castle } = await readSpecFile(context, file);
  return labFoldersFor(context, requireLabHypervisor(castle, file).lab);
}

/** @throws CastleError lab/none */
function requireLabHypervisor({ hypervisor }: Castle, file: string): LabHypervisor {
  if (hypervisor.kind === "lab") return hypervisor;
  throw new CastleError("lab/none", {
    message: `${file} describes a cluster ${hypervisor.kind === "none" ? "of physical machines" : "on Proxmox"}, which has no lab`,
    hint: "castle init -f lab.yaml creates a lab configuration; select it with -f FILE",
  });
}
