import { CastleError } from "../../support/errors/castle-error.ts";
import { minorOf } from "../../spec/versions.ts";
import type { MachineDriver } from "../machine/machine.ts";
import { findBootVolume, vmName } from "./config/machine-config.ts";
import type { VmRecord, VolumeRecord } from "./inventory/record.ts";
import type { StateFile } from "./inventory/state-file.ts";

export interface BootSlotsOptions {
  readonly driver: MachineDriver;
  readonly file: StateFile;
  readonly log: (line: string) => void;
}

/** A machine's own disk with the Talos that it boots. */
type SystemDisk = VolumeRecord & { readonly talos: string };

function pickSystem({ talos, guestAgent = false }: Pick<SystemDisk, "talos" | "guestAgent">) {
  return { talos, guestAgent };
}

/**
 * Simulates the Talos installer, which does not run in a container. As on a real disk, there are two slots: an
 * installation replaces one, the next start boots it, and the machine rolls back automatically if it does not become
 * ready. Call all methods from the machine's queue.
 */
export class BootSlots {
  readonly #driver: MachineDriver;
  readonly #file: StateFile;
  readonly #log: (line: string) => void;

  constructor({ driver, file, log }: BootSlotsOptions) {
    this.#driver = driver;
    this.#file = file;
    this.#log = log;
  }

  /**
   * Installs Talos into the slot that the next start would not boot. As in GRUB, the slot is chosen relative to the
   * default, not to the running system, so a second installation without a restart overwrites the running system.
   * @throws CastleError lifecycle/upgrade-order, as Talos itself refuses an older minor version and one that is not the next
   */
  async install(vm: VmRecord, talos: string, guestAgent: boolean): Promise<void> {
    const disk = this.#requireDisk(vm);
    const minors = minorOf(talos) - minorOf(disk.talos);
    if (minors < 0 || minors > 1) {
      const reason = minors < 0 ? "downgrades are not supported" : "it would skip a minor version";
      throw new CastleError("lifecycle/upgrade-order", {
        message: `${vmName(vm)} runs Talos ${disk.talos} and cannot install ${talos}: ${reason}`,
        hint: "castle upgrade --dry-run shows the steps",
      });
    }
    const kept = disk.otherSystem?.role === "next" ? disk.otherSystem : disk;
    await this.#replace(disk, {
      ...disk,
      ...pickSystem(kept),
      otherSystem: { talos, guestAgent, role: "next" },
    });
  }

  /**
   * Makes the next start boot the other slot, which is the running system if an installation has not been booted yet.
   * As with a Talos rollback, a second call undoes the first.
   * @returns the version
   * @throws CastleError lifecycle/upgrade-order if there is none
   */
  async flip(vm: VmRecord): Promise<string> {
    const disk = this.#requireDisk(vm);
    const { talos, otherSystem: other } = disk;
    if (other === undefined) {
      throw new CastleError("lifecycle/upgrade-order", {
        message: `${vmName(vm)} has only Talos ${talos}, and no previous version to roll back to`,
        hint: "castle backup list shows what can be restored",
      });
    }
    const isInstalled = other.role === "next";
    await this.#replace(disk, {
      ...disk,
      otherSystem: { ...other, role: isInstalled ? "previous" : "next" },
    });
    return isInstalled ? talos : other.talos;
  }

  /** Selects the installed system, and disables automatic rollback once a boot has become ready. */
  async prepareStart(vm: VmRecord): Promise<void> {
    const disk = this.#findDisk(vm);
    if (disk?.otherSystem === undefined) return;
    const { otherSystem: other } = disk;
    if (other.role === "next")
      await this.#replace(disk, {
        ...disk,
        ...pickSystem(other),
        otherSystem: { ...pickSystem(disk), role: "fallback" },
      });
    else if (other.role === "fallback" && (await this.#driver.hasBeenReady(vm.vmid)))
      await this.#replace(disk, { ...disk, otherSystem: { ...other, role: "previous" } });
  }

  /** As `fallBack`, but only if the machine did not get ready since it was powered on. */
  async fallBackUnlessReady(vm: VmRecord): Promise<boolean> {
    if (this.#findDisk(vm)?.otherSystem?.role !== "fallback") return false;
    return !(await this.#driver.hasBeenReady(vm.vmid)) && (await this.fallBack(vm));
  }

  /** Rolls back to the old system after a failed boot. @returns false if automatic rollback is not possible */
  async fallBack(vm: VmRecord): Promise<boolean> {
    const disk = this.#findDisk(vm);
    if (disk?.otherSystem?.role !== "fallback") return false;
    const { otherSystem: old, ...rest } = disk;
    this.#log(`VM ${vm.vmid} failed to boot Talos ${disk.talos}; rolling back to ${old.talos}`);
    await this.#replace(disk, { ...rest, ...pickSystem(old) });
    return true;
  }

  /** Undefined: the machine has no system, or boots one from a CD that it shares with others. */
  #findDisk(vm: VmRecord): SystemDisk | undefined {
    const volume = findBootVolume(vm, this.#file.state.volumes);
    if (volume?.talos === undefined || volume.vmid !== vm.vmid) return undefined;
    return { ...volume, talos: volume.talos };
  }

  #requireDisk(vm: VmRecord): SystemDisk {
    const disk = this.#findDisk(vm);
    if (disk !== undefined) return disk;
    throw new CastleError("lab/refused", { message: `${vmName(vm)} does not boot Talos from its own disk` });
  }

  async #replace({ host, volid }: SystemDisk, changed: VolumeRecord): Promise<void> {
    const { state } = this.#file;
    state.volumes = state.volumes.map((volume) =>
      volume.host === host && volume.volid === volid ? changed : volume,
    );
    await this.#file.save();
  }
}
