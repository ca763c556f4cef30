import { join } from "node:path";
import { runFolder } from "./machine/names.ts";

/** Every folder and file of one lab, from its name and the folder that holds all labs' states. */
export interface LabFolders {
  readonly lab: string;
  /** One folder for each lab; survives a restart of the host. */
  readonly states: string;
  readonly state: string;
  /** The daemon's settings, mode 0600: they hold the API token. */
  readonly settings: string;
  /** The running daemon's descriptor, mode 0600. */
  readonly descriptor: string;
  readonly log: string;
  /** What castle lab load stored. */
  readonly loadedImages: string;
  /** Exists once a Proxmox cluster's backup was restored into the lab. */
  readonly restoredFromProxmox: string;
  /** Cleared when the host reboots. */
  readonly run: string;
  readonly lanRun: string;
  /** Shared by all labs of the host. */
  readonly sharedRun: string;
  readonly control: string;
  /** Held by the daemon as long as it lives. */
  readonly daemonLock: string;
  /** Records which state folder owns this lab name on the host. */
  readonly owner: string;
  /** Why the last daemon did not come up, for the command that started it. */
  readonly failure: string;
}

export function labFolders(states: string, lab: string): LabFolders {
  const state = join(states, lab);
  const run = runFolder(lab);
  return {
    lab,
    states,
    state,
    settings: join(state, "lab.json"),
    descriptor: join(state, "descriptor.json"),
    log: join(state, "logs", "daemon.log"),
    loadedImages: join(state, "loaded-images"),
    restoredFromProxmox: join(state, "restored-rack"),
    run,
    lanRun: join(run, "lan"),
    sharedRun: join(run, ".."),
    control: join(run, "control.sock"),
    daemonLock: join(run, "daemon.lock"),
    owner: join(run, "owner"),
    failure: join(run, "failure.json"),
  };
}
