import { join } from "node:path";

/**
 * The cluster's local files: `.castle/NAME/` next to the spec, mode 0700. They are a cache of the secret store and the
 * machines, and can be deleted without loss.
 */
export interface CastleHome {
  readonly folder: string;
  readonly journal: string;
  readonly terraform: string;
  /** Secrets bundle and machine configs. */
  readonly talos: string;
  /** castle's copy of the GitOps repository, and the images that it makes. */
  readonly gitops: string;
  readonly images: string;
  readonly kubeconfig: string;
  readonly talosconfig: string;
  readonly lock: string;
  /** Where the hosts of the Proxmox cluster serve the API. */
  readonly proxmoxHosts: string;
  /** The last failed command, for a bug report. */
  readonly failure: string;
  /** The current and former names, addresses, MACs and VM IDs of the nodes. */
  readonly ledger: string;
  /** Where the persistent volumes were when the API last responded. */
  readonly volumes: string;
  /** NAME.backups, while it is deleted after a move to another file system. */
  readonly movedBackups: string;
  /** Encrypted: the last known content of a remote secret store. */
  readonly secretsCopy: string;
  /** Encrypted: secrets that the remote store does not have yet. */
  readonly secretsWaiting: string;
}

/** The same without creating the folder. */
export function homeOf(specFolder: string, name: string): CastleHome {
  const folder = join(specFolder, ".castle", name);
  return {
    folder,
    journal: join(folder, "journal"),
    terraform: join(folder, "terraform"),
    talos: join(folder, "talos"),
    gitops: join(folder, "gitops"),
    images: join(folder, "images"),
    kubeconfig: join(folder, "kubeconfig"),
    talosconfig: join(folder, "talosconfig"),
    lock: join(folder, "lock"),
    proxmoxHosts: join(folder, "proxmox-hosts.json"),
    failure: join(folder, "failure.json"),
    ledger: join(folder, "ledger.json"),
    volumes: join(folder, "volumes.json"),
    movedBackups: join(folder, "moved-backups"),
    secretsCopy: join(folder, "secrets-copy.age"),
    secretsWaiting: join(folder, "secrets-waiting.age"),
  };
}
