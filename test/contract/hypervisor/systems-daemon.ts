import { mkdtemp, rm } from "node:fs/promises";
import type { Server } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { labControl, type LabControl } from "../../../src/lab/daemon/control-client.ts";
import { type ControlHandlers, serveControl } from "../../../src/lab/daemon/control-server.ts";
import { createMachineControls } from "../../../src/lab/daemon/machine-controls.ts";
import { SettingsFile } from "../../../src/lab/daemon/settings-file.ts";
import type { LabSettings } from "../../../src/formats/lab-settings.ts";
import { createSystemHandlers } from "../../../src/lab/daemon/system-handlers.ts";
import { listSystems } from "../../../src/lab/daemon/systems.ts";
import { labFolders, type LabFolders } from "../../../src/lab/folders.ts";
import { type Hypervisor, startHypervisor } from "../../../src/lab/hypervisor/hypervisor.ts";
import type { SeedImage } from "../../../src/lab/lan/registry-seed.ts";
import { TestLab } from "./lab.ts";
import { MemoryMachines } from "./memory-machines.ts";

const NAME = "t-systems";

const unused = () => Promise.reject(new Error("not called here"));
const others: Omit<ControlHandlers, keyof ReturnType<typeof createSystemHandlers>> = {
  status: async () => ({ name: NAME, pid: 4711, machines: [], memory: 0, forwards: [] }),
  forward: unused,
  sites: unused,
  relay: unused,
  crashes: unused,
  power: unused,
  link: unused,
  probe: unused,
  hosts: unused,
  services: unused,
  images: unused,
  stop: unused,
};

/** The daemon of a lab with Talos v1.11.5, without its LAN and with machines in memory. */
export class SystemsDaemon {
  readonly driver = new MemoryMachines();
  readonly folders: LabFolders;
  readonly control: LabControl;
  /** For the Proxmox API. */
  readonly api: TestLab;
  /** Images that were put into the registry. */
  readonly seeded: SeedImage[] = [];
  readonly #folder: string;
  readonly #file: SettingsFile;
  #hypervisor: Hypervisor | undefined;
  #server: Server | undefined;

  private constructor(folder: string) {
    this.#folder = folder;
    this.folders = { ...labFolders(folder, NAME), control: join(folder, "control.sock") };
    this.api = new TestLab(this.folders.state, {});
    this.#file = new SettingsFile(this.folders, settingsFor(this.api));
    this.control = labControl({ lab: NAME, socket: this.folders.control });
  }

  static async start(): Promise<SystemsDaemon> {
    const daemon = new SystemsDaemon(await mkdtemp(join(tmpdir(), "castle-systems-")));
    await daemon.open();
    return daemon;
  }

  async open(): Promise<void> {
    const { talosVersions: _known, ...settings } = this.api.settings;
    const file = this.#file;
    this.#hypervisor = await startHypervisor({
      settings: {
        ...settings,
        get talosVersions() {
          return listSystems(file.current).map(({ version }) => version);
        },
      },
      stateFolder: this.folders.state,
      driver: this.driver,
      port: 0,
    });
    this.api.attach(this.#hypervisor);
    const controls = createMachineControls(this.#hypervisor.datacenter, this.driver);
    const seed = async (images: readonly SeedImage[]) => {
      this.seeded.push(...images);
    };
    const handlers = { ...others, ...createSystemHandlers({ file, controls, seed }) };
    this.#server = await serveControl(this.folders.control, handlers);
  }

  async close(): Promise<void> {
    this.#server?.close();
    this.#server?.closeAllConnections();
    await this.#hypervisor?.close();
  }

  async remove(): Promise<void> {
    await this.close();
    await rm(this.#folder, { recursive: true });
  }

  /** Machines that run the lab's first Talos. */
  async startMachines(vmids: readonly number[]): Promise<void> {
    for (const vmid of vmids) await this.api.machine(vmid, "pve1", { start: 1 });
  }
}

function settingsFor({ settings }: TestLab): LabSettings {
  return {
    name: NAME,
    network: { cidr: "192.168.1.0/24", gateway: "192.168.1.1" },
    hosts: [...settings.hosts],
    bridge: "vmbr0",
    datastore: "local-lvm",
    imageDatastore: "local",
    token: { id: settings.token.id, secret: "" },
    port: 0,
    parts: {
      rootfs: { version: "v1.11.5", path: "/parts/v1.11.5" },
      runc: "",
      registry: "",
      coredns: "",
      images: [],
    },
    agent: ["castle"],
  };
}
