import { createLimiter } from "../../support/limiter.ts";
import type { LabFolders } from "../folders.ts";
import type { LabSettings } from "../../formats/lab-settings.ts";
import { writeSettings } from "./settings.ts";

/** The settings of a running lab, which only its daemon changes. */
export class SettingsFile {
  readonly #folders: LabFolders;
  #current: LabSettings;
  readonly #enqueue = createLimiter(1);

  constructor(folders: LabFolders, settings: LabSettings) {
    this.#folders = folders;
    this.#current = settings;
  }

  get current(): LabSettings {
    return this.#current;
  }

  /** Resolves once the change is on the disk. */
  async update(change: (settings: LabSettings) => LabSettings): Promise<void> {
    this.#current = change(this.#current);
    await this.#enqueue(() => writeSettings(this.#folders, this.#current));
  }
}
