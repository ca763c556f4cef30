import { rmSync } from "node:fs";
import { ApiError } from "./api/api-error.ts";
import { mapVolumes } from "./config/disk.ts";
import type { Datacenter } from "./datacenter.ts";
import type { Row } from "./inventory/memberships.ts";
import type { VmRecord, VolumeRecord } from "./inventory/record.ts";
import { findVolume, storageOf } from "./inventory/volumes.ts";

interface Replica extends VolumeRecord {
  /** The job whose snapshot it has. A later job with the same ID has no snapshot in common with it. */
  readonly job: Row;
}

/** Storage replication. Like Proxmox, it leaves a machine's replicas when the machine is deleted. */
export class Replication {
  readonly #datacenter: Pick<Datacenter, "settings" | "file" | "memberships">;
  /** The result of each job's last run. The lab itself runs no job. */
  readonly states = new WeakMap<Row, Row>();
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
    const state = this.states.get(job) ?? { last_sync: 0, last_try: 0, fail_count: 0 };
    return { ...job, vmtype: "qemu", next_sync: Math.floor(Date.now() / 1000), ...state };
  }

  free(host: string, volid: string): void {
    const replica = findVolume(this.replicas, host, volid);
    if (replica?.image) rmSync(this.#datacenter.file.locateImage(replica.image), { force: true });
    this.replicas = this.replicas.filter((one) => one !== replica);
  }
}
