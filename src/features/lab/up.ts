import { join } from "node:path";
import type { HostContext } from "../../cluster/context/context.ts";
import { resolveUplink } from "../../cluster/hypervisor/lab-uplink.ts";
import {
  assertLabVersions,
  assertRoot,
  buildLabSettings,
  resolveLabParts,
  startLab,
} from "../../cluster/hypervisor/lab.ts";
import { openCastleParts, openParts } from "../../cluster/tools/parts.ts";
import { ensureLabParts } from "../../cluster/hypervisor/prerequisites.ts";
import { readSpecFile } from "../../cluster/config/spec-file.ts";
import type { RunningLab } from "../../lab/daemon/launch.ts";
import type { LabSettings } from "../../formats/lab-settings.ts";
import { readLabVersions, readSettings } from "../../lab/daemon/settings.ts";
import type { LabFolders } from "../../lab/folders.ts";
import { writeFileAtomic } from "../../support/write-file.ts";
import { requireLabHypervisor, resolveLabFolders } from "./find-lab.ts";
import type { LabMachine } from "../../lab/daemon/control-protocol.ts";

export interface LabUpOptions {
  readonly file: string;
  readonly installTools: boolean;
}

export interface StartedLab {
  readonly machines: readonly LabMachine[];
  readonly environment: string;
  readonly certificate: string;
  readonly lab: string;
  readonly endpoint: string;
}

/** Starts an empty hypervisor, or the lab from before a restart of the host, with the machines that were on. */
export async function bringLabUp(
  context: HostContext,
  name: string | undefined,
  { file, installTools }: LabUpOptions,
): Promise<StartedLab> {
  assertRoot(context);
  const folders = await resolveLabFolders(context, file, name);
  const saved = await readSettings(folders);
  const settings =
    saved === undefined
      ? await createSettings(context, folders.lab, { file, installTools })
      : await renewSettings(context, saved, installTools);
  const lab = await startLab(context, folders, settings);
  const { machines } = await lab.control.call("status", {});
  const files = await writeClientFiles(folders, lab);
  return { lab: folders.lab, endpoint: lab.descriptor.api.endpoint, ...files, machines };
}

/** A new lab gets its network, its hosts and its versions from the spec, but the name from the command line. */
async function createSettings(
  context: HostContext,
  lab: string,
  { file, installTools }: LabUpOptions,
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
  context: HostContext,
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
