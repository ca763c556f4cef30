import { readFile, rm } from "node:fs/promises";
import { dirname, join } from "node:path";
import { z } from "zod";
import { ignoreMissingFile } from "../../../support/errors/failure.ts";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { writeFileAtomic } from "../../../support/write-file.ts";
import { dataDisksFolder, machinesFolder } from "../../machine/names.ts";
import { type HypervisorState, taskShape, vmShape, type VolumeRecord, volumeShape } from "./record.ts";

const FORMAT = 1;

const fileSchema = z.object({
  format: z.literal(FORMAT),
  vms: z.array(vmShape),
  volumes: z.array(volumeShape),
  tasks: z.array(taskShape),
  /** Missing in files from castle versions without pools. */
  pools: z.record(z.string(), z.string()).default({}),
});

/** The hypervisor's mutable state. Each `save` replaces the whole file. */
export class StateFile {
  readonly state: HypervisorState;
  readonly #path: string;
  #writing: Promise<void> = Promise.resolve();
  #next: Promise<void> | undefined;
  #savedFiles: readonly string[];

  private constructor(path: string, state: HypervisorState) {
    this.#path = path;
    this.state = state;
    this.#savedFiles = this.#listFiles();
  }

  /**
   * Loads the state, or starts empty.
   * @throws CastleError hypervisor/state-damaged if the file is invalid
   */
  static async open(path: string): Promise<StateFile> {
    const text = await readFile(path, "utf8").catch(ignoreMissingFile);
    if (text === undefined) {
      return new StateFile(path, { vms: new Map(), volumes: [], tasks: [], pools: new Map() });
    }
    const { vms, volumes, tasks, pools } = parse(path, text);
    return new StateFile(path, {
      vms: new Map(vms.map((vm) => [vm.vmid, vm])),
      volumes,
      tasks,
      pools: new Map(Object.entries(pools)),
    });
  }

  /** Resolves once all earlier changes are on disk. Concurrent calls share one write. */
  async save(): Promise<void> {
    this.#next ??= this.#writing
      .catch(() => undefined)
      .then(() => {
        this.#next = undefined;
        this.#writing = this.#write();
        return this.#writing;
      });
    await this.#next;
  }

  locateImage(image: string): string {
    return join(dataDisksFolder(dirname(this.#path)), `${image}.img`);
  }

  /** Undefined: the volume has no content. */
  locateVolume({ image, file, vmid }: VolumeRecord): string | undefined {
    if (image !== undefined) return this.locateImage(image);
    return file && join(machinesFolder(dirname(this.#path)), String(vmid), "disk", file);
  }

  #listFiles(): readonly string[] {
    return this.state.volumes.flatMap((volume) => this.locateVolume(volume) ?? []);
  }

  async #write(): Promise<void> {
    const { vms, volumes, tasks, pools } = this.state;
    const files = this.#listFiles();
    const content = {
      format: FORMAT,
      vms: [...vms.values()],
      volumes,
      tasks,
      pools: Object.fromEntries(pools),
    };
    await writeFileAtomic(this.#path, `${JSON.stringify(content, undefined, 1)}\n`);
    // Only the files of volumes that were just deleted: a lost state file must not cost any data.
    const deleted = this.#savedFiles.filter((file) => !files.includes(file));
    await Promise.all(deleted.map((file) => rm(file, { recursive: true, force: true })));
    this.#savedFiles = files;
  }
}

function parse(path: string, text: string): z.infer<typeof fileSchema> {
  try {
    return fileSchema.parse(JSON.parse(text));
  } catch (cause) {
    throw new CastleError("hypervisor/state-damaged", {
      message: `${path} is not a state file of this version of castle's lab`,
      hint: "copy what you need from the data-disks folder next to it; castle lab down LAB --delete-volumes removes the lab and all its data; then run castle up",
      cause,
    });
  }
}
