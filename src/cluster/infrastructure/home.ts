import { mkdir, copyFile, readdir, symlink } from "node:fs/promises";
import { dirname, join } from "node:path";
import { exists } from "../../support/exists.ts";
import { ignoreInGit } from "../../support/git-ignore.ts";
import { openScratch } from "../../support/scratch-folder.ts";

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

export async function castleHome(specFolder: string, name: string): Promise<CastleHome> {
  const home = homeOf(specFolder, name);
  await mkdir(home.folder, { recursive: true, mode: 0o700 });
  await ignoreInGit(dirname(home.folder));
  return home;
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
    failure: join(folder, "failure.json"),
    ledger: join(folder, "ledger.json"),
    volumes: join(folder, "volumes.json"),
    movedBackups: join(folder, "moved-backups"),
    secretsCopy: join(folder, "secrets-copy.age"),
    secretsWaiting: join(folder, "secrets-waiting.age"),
  };
}

const STATE = ["terraform.tfstate", ".terraform.lock.hcl"] as const;

/**
 * Runs read-only work in a temporary home: a copy of Terraform's current state, a link to its provider, and a separate
 * copy of the GitOps repository. So the work needs no lock and does not wait for other commands.
 */
export function withScratchHome<T>(home: CastleHome, work: (home: CastleHome) => Promise<T>): Promise<T> {
  return withScratchLedger(home, async (scratch) => {
    const folder = dirname(scratch.ledger);
    const terraform = join(folder, "terraform");
    await copyTerraform(home.terraform, terraform);
    return work({ ...scratch, terraform, gitops: join(folder, "gitops") });
  });
}

/** Runs checks on a copy of the ledger, because some of them drop the entries that they find outdated. */
export async function withScratchLedger<T>(
  home: CastleHome,
  work: (home: CastleHome) => Promise<T>,
): Promise<T> {
  const scratch = await openScratch("look", home.folder);
  try {
    const ledger = join(scratch.path, "ledger.json");
    if (await exists(home.ledger)) await copyFile(home.ledger, ledger);
    return await work({ ...home, ledger });
  } finally {
    await scratch.remove();
  }
}

async function copyTerraform(from: string, to: string): Promise<void> {
  const there = new Set(await readdir(from).catch(() => []));
  await mkdir(to, { mode: 0o700 });
  const files = STATE.filter((name) => there.has(name));
  await Promise.all(files.map((name) => copyFile(join(from, name), join(to, name))));
  if (there.has(".terraform")) await symlink(join(from, ".terraform"), join(to, ".terraform"));
}
