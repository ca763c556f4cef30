import { randomUUID } from "node:crypto";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Agent, fetch } from "undici";
import { nextOptions } from "../../../src/lab/hypervisor/config/pending.ts";
import { type Hypervisor, startHypervisor } from "../../../src/lab/hypervisor/hypervisor.ts";
import type { VmRecord } from "../../../src/lab/hypervisor/inventory/record.ts";
import type { HypervisorSettings } from "../../../src/lab/hypervisor/settings.ts";
import { Secret } from "../../../src/support/secret.ts";
import { startHaManager } from "../../fixtures/ha-manager.ts";
import { MemoryMachines } from "./memory-machines.ts";
import type { ProxmoxConnection } from "../../../src/clients/machines/proxmox/connection.ts";

export interface Reply {
  readonly status: number;
  readonly reason: string;
  readonly data: unknown;
  readonly errors: Readonly<Record<string, string>>;
}

interface RawReply {
  readonly status: number;
  readonly reason: string;
  /** Undefined: there is none. */
  readonly body: Readonly<Record<string, unknown>> | undefined;
}

export type Body = Readonly<Record<string, string | number | boolean>>;

export type TestSettings = HypervisorSettings & {
  /** `managerInterval`: milliseconds between two rounds of the HA manager, which runs if there are `jobs`. */
  readonly timing?: { readonly managerInterval?: number };
};

type OpenHypervisor = Omit<Hypervisor, "datacenter"> & Partial<Hypervisor>;

/** A hypervisor over machines in memory, in a folder of its own, and a small client for it. */
export class TestLab {
  readonly driver = new MemoryMachines();
  readonly log: string[] = [];
  readonly settings: TestSettings;
  readonly folder: string;
  #hypervisor: OpenHypervisor | undefined;
  #agent = new Agent();
  #manager: NodeJS.Timeout | undefined;

  constructor(folder: string, settings: Partial<TestSettings>) {
    this.folder = folder;
    this.settings = {
      hosts: ["pve1", "pve2", "pve3"],
      token: { id: "castle@pve!lab", secret: new Secret(randomUUID()) },
      storages: [
        { name: "local", type: "dir", content: ["iso", "import", "images"] },
        { name: "local-lvm", type: "lvmthin", content: ["images"] },
      ],
      bridges: ["vmbr0"],
      talosVersions: ["v1.11.5"],
      capacity: { cores: 16, memory: 64 * 1024 ** 3 },
      timing: { refusalDelay: 10, statisticsInterval: 50, managerInterval: 100 },
      ...settings,
    };
  }

  /** As castle itself reaches it, once it is open. */
  get connection(): ProxmoxConnection {
    return {
      endpoint: this.hypervisor.endpoint,
      token: new Secret(this.token),
      trust: { kind: "certificate", pem: this.hypervisor.certificate },
      hosts: this.settings.hosts,
      datastore: "local-lvm",
      imageDatastore: "local",
      bridge: "vmbr0",
    };
  }

  static async start(settings: Partial<TestSettings> = {}): Promise<TestLab> {
    const lab = new TestLab(await mkdtemp(join(tmpdir(), "castle-hypervisor-")), settings);
    await lab.open();
    return lab;
  }

  get hypervisor(): OpenHypervisor {
    if (this.#hypervisor === undefined) throw new Error("the hypervisor is not open");
    return this.#hypervisor;
  }

  /** user@realm!id=secret */
  get token(): string {
    return `${this.settings.token.id}=${this.settings.token.secret.reveal()}`;
  }

  /** @param port where it was before, for clients that go on asking there */
  async open(port = 0): Promise<void> {
    const { settings, driver } = this;
    const log = (line: string) => this.log.push(line);
    const hypervisor = await startHypervisor({ settings, stateFolder: this.folder, driver, port, log });
    this.#hypervisor = hypervisor;
    if (settings.jobs)
      this.#manager = startHaManager(hypervisor.datacenter, settings.timing?.managerInterval);
    this.#agent = new Agent({ connect: { ca: this.#hypervisor.certificate } });
  }

  /** Speaks to a hypervisor that another process runs on the same folder. */
  attach({ endpoint, certificate }: Pick<Hypervisor, "endpoint" | "certificate">): void {
    this.#hypervisor = { endpoint, certificate, resume: async () => new Map(), close: async () => undefined };
    this.#agent = new Agent({ connect: { ca: certificate } });
  }

  async close(): Promise<void> {
    if (this.#hypervisor === undefined) return;
    this.driver.release();
    await this.#agent.close();
    clearInterval(this.#manager);
    await this.#hypervisor.close();
    this.#hypervisor = undefined;
  }

  async remove(): Promise<void> {
    await this.close();
    await rm(this.folder, { recursive: true, force: true });
  }

  /** One call with a JSON body, as clients other than the Terraform provider make it. */
  async call(method: string, path: string, body?: Body, token = this.token): Promise<Reply> {
    const reply = await fetch(`${this.hypervisor.endpoint}/api2/json/${path}`, {
      method,
      dispatcher: this.#agent,
      headers: {
        authorization: `PVEAPIToken=${token}`,
        ...(body === undefined ? {} : { "content-type": "application/json" }),
      },
      ...(body === undefined ? {} : { body: JSON.stringify(body) }),
    });
    const text = await reply.text();
    const content: unknown = text === "" ? {} : JSON.parse(text);
    return {
      status: reply.status,
      reason: reply.statusText,
      data: record(content)["data"],
      errors: texts(record(content)["errors"]),
    };
  }

  /** One call with a form, as castle and the Terraform provider make it. */
  async send(
    method: string,
    path: string,
    { form, token }: { readonly form: URLSearchParams; readonly token: "right" | "wrong" | "none" },
  ): Promise<RawReply> {
    const secret = token === "right" ? this.token : `${this.settings.token.id}=wrong`;
    const reply = await fetch(`${this.hypervisor.endpoint}/api2/json/${path}`, {
      method,
      dispatcher: this.#agent,
      headers: token === "none" ? {} : { authorization: `PVEAPIToken=${secret}` },
      ...(form.size === 0 ? {} : { body: form }),
    });
    const text = await reply.text();
    return {
      status: reply.status,
      reason: reply.statusText,
      body: text === "" ? undefined : record(JSON.parse(text)),
    };
  }

  /** A call that begins a task, waited for. @returns the task's exit status. */
  async task(method: string, path: string, body?: Body): Promise<string> {
    const reply = await this.call(method, path, body);
    if (reply.status !== 200 || typeof reply.data !== "string") {
      throw new Error(`${method} ${path}: ${reply.status} ${reply.reason} ${JSON.stringify(reply.errors)}`);
    }
    return await this.taskEnd(reply.data);
  }

  /** Waits for a task. @returns its exit status. */
  async taskEnd(upid: string): Promise<string> {
    const host = upid.split(":")[1] ?? "";
    for (let look = 0; look < 1000; look++) {
      const task = record(
        (await this.call("GET", `nodes/${host}/tasks/${encodeURIComponent(upid)}/status`)).data,
      );
      if (task["status"] === "stopped") return String(task["exitstatus"]);
    }
    throw new Error(`task ${upid} does not end`);
  }

  /** Downloads a Talos image of its own to the host and makes a machine of it. */
  async machine(vmid: number, host = "pve1", more: Body = {}): Promise<string> {
    await this.image(vmid, host);
    return this.task("POST", `nodes/${host}/qemu`, machineBody(vmid, more));
  }

  async image(vmid: number, host = "pve1"): Promise<string> {
    const url = "https://factory.talos.dev/image/0/v1.11.5/nocloud-amd64.qcow2";
    const body = { content: "import", filename: imageName(vmid), url };
    return this.task("POST", `nodes/${host}/storage/local/download-url`, body);
  }

  /** Edits a machine's configuration file, as only root can; null removes an option. */
  editAsRoot(vmid: number, changes: Readonly<Record<string, string | null>>): void {
    const vm = this.hypervisor.datacenter?.file.state.vms.get(vmid);
    if (vm === undefined) throw new Error(`this process has no machine ${vmid}`);
    vm.options = nextOptions({ options: vm.options, pending: changes });
  }

  /** As a backup job of Proxmox does. @returns what ends the backup */
  lockForBackup(vmid: number): () => void {
    return this.lock(vmid, "backup");
  }

  /** @returns what removes the lock */
  lock(vmid: number, lock: NonNullable<VmRecord["lock"]>): () => void {
    const vm = this.hypervisor.datacenter?.file.state.vms.get(vmid);
    if (vm === undefined) throw new Error(`this process has no machine ${vmid}`);
    vm.lock = lock;
    return () => delete vm.lock;
  }

  /** Clones a machine whose disks the lab would not copy otherwise. */
  async clone(vmid: number, host: string, body: Body): Promise<string> {
    Object.assign(this.hypervisor.datacenter?.file.state.vms.get(vmid) ?? {}, { everStarted: false });
    return this.task("POST", `nodes/${host}/qemu/${vmid}/clone`, body);
  }

  async status(vmid: number, host = "pve1"): Promise<unknown> {
    return record((await this.call("GET", `nodes/${host}/qemu/${vmid}/status/current`)).data)["status"];
  }
}

export function record(value: unknown): Readonly<Record<string, unknown>> {
  if (typeof value !== "object" || value === null) return {};
  return Object.fromEntries(Object.entries(value));
}

function texts(value: unknown): Readonly<Record<string, string>> {
  return Object.fromEntries(Object.entries(record(value)).map(([key, text]) => [key, String(text)]));
}

/** A JSON body that creates a machine from the image of `TestLab.image`. */
export function machineBody(vmid: number, more: Body = {}): Body {
  return {
    vmid,
    name: `machine-${vmid}`,
    cores: 2,
    memory: 2048,
    scsi0: `file=local-lvm:0,import-from=local:import/${imageName(vmid)}`,
    boot: "order=scsi0",
    net0: "model=virtio,bridge=vmbr0,macaddr=BC:24:11:00:00:01",
    ipconfig0: "ip=192.168.1.211/24,gw=192.168.1.1",
    ...more,
  };
}

function imageName(vmid: number): string {
  return `talos-v1.11.5-${vmid}.qcow2`;
}
