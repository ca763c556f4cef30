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
  /** Another copy of that repository, for commands that only read and take no lock. */
  readonly gitopsSeen: string;
  /** The copy of the repository that has the lock. */
  readonly operatorsLock: string;
  /** The hash of the machine configurations that talosctl last accepted. */
  readonly validated: string;
  readonly terraformConfig: string;
  /** The credentials that castle has issued for other people. */
  readonly issued: string;
  /** The samples of the dashboard's charts. */
  readonly dashboard: string;
  /** The certificate of a rehearsal's webhook. */
  readonly webhook: string;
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
    gitopsSeen: join(folder, "gitops-seen"),
    operatorsLock: join(folder, "operators-lock"),
    validated: join(folder, "validated"),
    terraformConfig: join(folder, "terraform.rc"),
    issued: join(folder, "issued"),
    dashboard: join(folder, "dashboard.json"),
    webhook: join(folder, "webhook"),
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
