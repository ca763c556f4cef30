import { ApiError } from "../api/api-error.ts";
import { mapVolumes } from "../config/disk.ts";
import type { MachineDriver } from "../../machine/machine.ts";
import { hasForeignLock, type VmRecord, type VolumeRecord } from "./record.ts";
import type { Container } from "../settings.ts";
import type { StateFile } from "./state-file.ts";

/** The recorded machines. Creation and removal are atomic, even if the daemon is killed. */
export class Fleet {
  readonly #file: StateFile;
  readonly #driver: MachineDriver;
  readonly #containers: readonly Container[];

  constructor(file: StateFile, driver: MachineDriver, containers: readonly Container[] = []) {
    this.#file = file;
    this.#driver = driver;
    this.#containers = containers;
  }

  all(): readonly VmRecord[] {
    return [...this.#file.state.vms.values()].sort((a, b) => a.vmid - b.vmid);
  }

  has(vmid: number): boolean {
    return this.#file.state.vms.has(vmid);
  }

  /** @throws ApiError 500 with the message by which clients recognize that a machine is gone */
  get(host: string, vmid: number): VmRecord {
    const vm = this.#file.state.vms.get(vmid);
    if (vm === undefined || vm.host !== host) {
      throw new ApiError(500, `Configuration file 'nodes/${host}/qemu-server/${vmid}.conf' does not exist`);
    }
    return vm;
  }

  /** @throws ApiError as `get`, and 500 while the machine is being created or removed. */
  unlocked(host: string, vmid: number): VmRecord {
    const vm = this.get(host, vmid);
    if (vm.lock !== undefined) throw new ApiError(500, `VM is locked (${vm.lock})`);
    return vm;
  }

  /** Whether a machine or a container has the id, on any host: they share their numbers. */
  isTaken(vmid: number): boolean {
    return this.has(vmid) || this.#containers.some((container) => container.vmid === vmid);
  }

  /** The lowest free id from 100 on. */
  nextId(): number {
    let vmid = 100;
    while (this.isTaken(vmid)) vmid++;
    return vmid;
  }

  /** @throws ApiError 500 with the Proxmox message, which some clients treat as success after a retry */
  assertFree(vmid: number): void {
    const host = this.#file.state.vms.get(vmid)?.host;
    const container = this.#containers.find((candidate) => candidate.vmid === vmid);
    if (host === undefined && container === undefined) return;
    const holder = host === undefined ? "CT" : "VM";
    const reason = `${holder} ${vmid} already exists on node '${host ?? container?.host}'`;
    throw new ApiError(500, `unable to create VM ${vmid} - ${reason}`);
  }

  /** Saves a locked record and its volumes. `complete` unlocks it. */
  async reserve(vm: VmRecord, volumes: readonly VolumeRecord[]): Promise<void> {
    this.assertFree(vm.vmid);
    const { state } = this.#file;
    state.vms.set(vm.vmid, vm);
    state.volumes = volumes;
    await this.#file.save();
  }

  /** Creates the machine for a reserved record, and cleans up on failure. */
  async complete(vm: VmRecord): Promise<void> {
    try {
      await this.#driver.create(vm.vmid);
    } catch (error) {
      // If the removal fails, the VM stays locked until the next start or a delete removes it.
      await this.remove(vm).catch(() => undefined);
      throw error;
    }
    delete vm.lock;
    await this.#file.save();
  }

  /** Destroys the volumes that have its id and that its configuration refers to, and on request all with its id. */
  async remove(vm: VmRecord, withUnreferenced = false): Promise<void> {
    vm.lock = "destroy";
    vm.onWanted = false;
    await this.#file.save();
    await this.#driver.destroy(vm.vmid);
    const { state } = this.#file;
    state.vms.delete(vm.vmid);
    const referenced = new Set(mapVolumes(vm.options).values());
    state.volumes = state.volumes.filter(
      ({ vmid, volid }) => vmid !== vm.vmid || !(withUnreferenced || referenced.has(volid)),
    );
    await this.#file.save();
  }

  /** Its disks move too. */
  async move(vm: VmRecord, host: string): Promise<void> {
    vm.host = host;
    const { state } = this.#file;
    state.volumes = state.volumes.map((volume) => (volume.vmid === vm.vmid ? { ...volume, host } : volume));
    await this.#file.save();
  }

  /** After a kill, removes partly created or deleted machines so that the call can be repeated. */
  async repair(log: (line: string) => void): Promise<void> {
    for (const vm of this.all()) {
      if (vm.lock === undefined || hasForeignLock(vm)) continue;
      try {
        await this.remove(vm);
      } catch (error) {
        log(`VM ${vm.vmid} was only partly created and could not be removed: ${String(error)}`);
      }
    }
  }
}
