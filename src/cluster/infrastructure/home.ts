import { mkdir, copyFile, readdir, symlink } from "node:fs/promises";
import { dirname, join } from "node:path";
import { exists } from "../../support/exists.ts";
import { ignoreInGit } from "../../support/git-ignore.ts";
import { openScratch } from "../../support/scratch-folder.ts";
import { type CastleHome, homeOf } from "../../formats/home/paths.ts";

export async function castleHome(specFolder: string, name: string): Promise<CastleHome> {
  const home = homeOf(specFolder, name);
  await mkdir(home.folder, { recursive: true, mode: 0o700 });
  await ignoreInGit(dirname(home.folder));
  return home;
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
