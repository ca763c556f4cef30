import { join } from "node:path";
import type { ProxmoxConnection } from "../../src/clients/machines/proxmox/connection.ts";
import { Terraform } from "../../src/clients/machines/proxmox/terraform.ts";
import { locateTerraform } from "../../src/clients/machines/terraform-program.ts";
import type { StepEvent } from "../../src/support/journal/step.ts";
import type { HypervisorSettings } from "../../src/lab/hypervisor/settings.ts";
import type { Castle, CastleNode } from "../../src/spec/castle.ts";
import { type Body, record, TestLab } from "./hypervisor/lab.ts";
import { writeMirror } from "./hypervisor/terraform.ts";

/** The lab's hypervisor over machines in memory, and the real provider in a file system mirror beside it. */
export interface TestProxmox {
  readonly lab: TestLab;
  readonly connection: ProxmoxConnection;
  /** Where Terraform works. */
  readonly directory: string;
  /** Path of the Terraform CLI configuration that names the mirror. */
  readonly cliConfig: string;
  readonly events: StepEvent[];
  readonly terraform: (castle: Castle, connection?: ProxmoxConnection) => Terraform;
}

export async function startProxmox(
  provider: string,
  settings: Partial<HypervisorSettings> = {},
): Promise<TestProxmox> {
  const lab = await TestLab.start({
    talosVersions: ["v1.11.5", "v1.11.6"],
    ...settings,
  });
  const directory = join(lab.folder, "state", "terraform");
  const { connection } = lab;
  const events: StepEvent[] = [];
  const cliConfig = await writeMirror(lab.folder, provider);
  const program = await locateTerraform();
  return {
    lab,
    connection,
    directory,
    cliConfig,
    events,
    terraform: (castle, other = connection) =>
      new Terraform({
        castle,
        connection: other,
        directory,
        program,
        cliConfig,
        report: (event) => events.push(event),
      }),
  };
}

/** Edits a machine as its administrator does, through the API. */
export async function editMachine(
  { lab }: TestProxmox,
  { host, vmid }: CastleNode,
  options: Body,
): Promise<void> {
  const { status, reason } = await lab.call("PUT", `nodes/${host}/qemu/${vmid}/config`, options);
  if (status !== 200) throw new Error(`${JSON.stringify(options)}: ${reason}`);
}

/** With pending changes. */
export async function readOptions({ lab }: TestProxmox, { host, vmid }: CastleNode) {
  return record((await lab.call("GET", `nodes/${host}/qemu/${vmid}/config`)).data);
}

/** Creates a volume that belongs to a VM ID and is attached to nothing. @returns its id */
export async function createVolume(
  { lab }: TestProxmox,
  host: string,
  vmid: number,
  name: string,
): Promise<string> {
  const body = { vmid, filename: `vm-${vmid}-${name}`, size: "1G" };
  return String((await lab.call("POST", `nodes/${host}/storage/local-lvm/content`, body)).data);
}
