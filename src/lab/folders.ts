import { join } from "node:path";
import { runFolder } from "./machine/names.ts";

/** Every folder and file of one lab, from its name and the folder that holds all labs' states. */
export type LabFolders = ReturnType<typeof labFolders>;

export function labFolders(states: string, lab: string) {
  const state = join(states, lab);
  const run = runFolder(lab);
  return {
    lab,
    /** One folder for each lab; survives a restart of the host. */
    states,
    state,
    /** The daemon's settings, mode 0600: they hold the API token. */
    settings: join(state, "lab.json"),
    /** The running daemon's descriptor, mode 0600. */
    descriptor: join(state, "descriptor.json"),
    log: join(state, "logs", "daemon.log"),
    /** What castle lab load stored. */
    loadedImages: join(state, "loaded-images"),
    /** Exists once a Proxmox cluster's backup was restored into the lab. */
    restoredFromProxmox: join(state, "restored-rack"),
    /** Cleared when the host reboots. */
    run,
    lanRun: join(run, "lan"),
    /** Shared by all labs of the host. */
    sharedRun: join(run, ".."),
    control: join(run, "control.sock"),
    /** Held by the daemon as long as it lives. */
    daemonLock: join(run, "daemon.lock"),
    /** Records which state folder owns this lab name on the host. */
    owner: join(run, "owner"),
    /** Why the last daemon did not come up, for the command that started it. */
    failure: join(run, "failure.json"),
  };
}
