import { randomUUID } from "node:crypto";
import { copyFileSync, existsSync, rmSync } from "node:fs";
import { ApiError } from "./api/api-error.ts";
import { mapVolumes } from "./config/disk.ts";
import type { Datacenter } from "./datacenter.ts";
import type { Row } from "./inventory/memberships.ts";
import type { VmRecord, VolumeRecord } from "./inventory/record.ts";
import { findVolume, isCloudInit, storageOf } from "./inventory/volumes.ts";

interface Replica extends VolumeRecord {
  /** The job whose snapshot it has. A later job with the same ID has no snapshot in common with it. */
  readonly job: Row;
}

/** Storage replication. Like Proxmox, it leaves a machine's replicas when the machine is deleted. */
export class Replication {
  readonly #datacenter: Pick<Datacenter, "settings" | "file" | "memberships">;
  readonly #states = new WeakMap<Row, Row>();
  replicas: readonly Replica[] = [];

  constructor(datacenter: Pick<Datacenter, "settings" | "file" | "memberships">) {
    this.#datacenter = datacenter;
  }

  /** @throws ApiError 500 if one of the machine's own local disks is not on ZFS */
  listVolumes({ vmid, host, options }: VmRecord): readonly VolumeRecord[] {
    const { settings, file } = this.#datacenter;
    return [...mapVolumes(options)].flatMap(([slot, volid]) => {
      const volume = findVolume(file.state.volumes, host, volid);
      const storage = settings.storages.find(({ name }) => name === storageOf(volid));
      if (volume?.vmid !== vmid || storage?.isShared || /media=cdrom|replicate=0/.test(options[slot] ?? ""))
        return [];
      if (storage?.type === "zfspool") return volume;
      throw new ApiError(500, `missing replicate feature on volume '${volid}'`);
    });
  }

  describe(job: Row): Row {
    const state = this.#states.get(job) ?? { last_sync: 0, last_try: 0, fail_count: 0 };
    return { ...job, vmtype: "qemu", next_sync: Math.floor(Date.now() / 1000), ...state };
  }

  /** Runs every job, whatever its schedule. */
  run(): void {
    const { settings, file, memberships } = this.#datacenter;
    for (const job of memberships.replications) {
      const vm = file.state.vms.get(Number(job["guest"]));
      if (vm === undefined || settings.outages?.hosts?.has(vm.host)) continue;
      if (job["disable"] && !job["remove_job"]) continue;
      if (job["target"] === vm.host) this.#reverse(vm, String(job["source"]));
      job["source"] = vm.host;
      const { last_sync = 0, fail_count } = this.describe(job);
      const run = { last_try: Math.floor(Date.now() / 1000), duration: 0 };
      try {
        this.#runJob(job, vm);
        this.#states.set(job, { ...run, last_sync: run.last_try, fail_count: 0 });
      } catch (error) {
        if (!(error instanceof ApiError)) throw error;
        this.#states.set(job, {
          ...run,
          last_sync,
          fail_count: Number(fail_count) + 1,
          error: error.message,
        });
      }
    }
  }

  #runJob(job: Row, vm: VmRecord): void {
    const { settings, file, memberships } = this.#datacenter;
    const host = String(job["target"]);
    if (settings.outages?.hosts?.has(host))
      throw new ApiError(500, `command 'ssh ${host} pvesr prepare-local-job' failed: exit code 255`);
    const volumes = job["remove_job"] ? [] : this.listVolumes(vm);
    const present = this.replicas.filter((one) => one.host === host && one.vmid === vm.vmid);
    const strange = present.filter(
      (one) => one.job !== job && volumes.some(({ volid }) => volid === one.volid),
    );
    if (strange.length > 0)
      throw new ApiError(
        500,
        `No common base snapshot on volume(s) ${strange.map(({ volid }) => volid).join()}\nPlease remove the problematic volume(s) from the replication target or delete and re-create the whole job ${job["id"]}`,
      );
    for (const one of present) if (one.job["id"] === job["id"]) this.free(host, one.volid);
    for (const volume of volumes) {
      const [source, image] = [file.locateVolume(volume), volume.image && randomUUID()];
      if (source && image && existsSync(source)) copyFileSync(source, file.locateImage(image));
      this.replicas = [...this.replicas, { ...volume, host, image, file: undefined, job }];
    }
    if (job["remove_job"]) memberships.replications = memberships.replications.filter((one) => one !== job);
  }

  free(host: string, volid: string): void {
    const replica = findVolume(this.replicas, host, volid);
    if (replica?.image) rmSync(this.#datacenter.file.locateImage(replica.image), { force: true });
    this.replicas = this.replicas.filter((one) => one !== replica);
  }

  /** For a machine that HA has moved here: its disks exchange their content with the replicas of the same names. */
  failOver(vm: VmRecord, origin: string): void {
    for (const replica of this.replicas.filter(({ host }) => host === vm.host)) {
      const volume = findVolume(this.#datacenter.file.state.volumes, vm.host, replica.volid);
      if (volume !== undefined) [volume.image, replica.image] = [replica.image, volume.image];
    }
    this.#reverse(vm, origin);
    // A cloud-init drive is not replicated. The machine gets another, and no job ever deletes the old one.
    for (const drive of this.#datacenter.file.state.volumes.filter(isCloudInit))
      if (drive.vmid === vm.vmid && !drive.isShared && !findVolume(this.replicas, origin, drive.volid))
        this.replicas = [...this.replicas, { ...drive, host: origin, job: {} }];
  }

  /** A machine that has moved to a job's target replicates to the host that it came from. */
  #reverse({ vmid, host }: VmRecord, origin: string): void {
    this.replicas = this.replicas.map((one) =>
      one.vmid === vmid && one.host === host ? { ...one, host: origin } : one,
    );
    for (const job of this.#datacenter.memberships.replications)
      if (job["guest"] === vmid && job["target"] === host)
        Object.assign(job, { target: origin, source: host });
  }
}
