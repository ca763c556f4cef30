import { basename, dirname } from "node:path";
import type { CastleContext } from "../context/context.ts";
import { ignoreFailure } from "../../support/errors/failure.ts";
import { homeOf } from "../../formats/home/paths.ts";
import { run } from "../../support/run.ts";

/** A .gitignore does not affect files that are already tracked. */
export async function warnOfTrackedKeys({ castle, folder, report, signal }: CastleContext): Promise<void> {
  const home = basename(dirname(homeOf(folder, castle.name).folder));
  const args = ["-C", folder, "ls-files", "--", home, "rendered/talosconfig"];
  const { stdout = "" } = (await run("git", args, { signal }).catch(ignoreFailure)) ?? {};
  const folders = new Set(stdout.match(/^[^/\n]+/gm));
  if (folders.size === 0) return;
  report({
    type: "warning",
    message: `Git tracks ${[...folders].join(" and ")}, with the cluster's private keys`,
    hint: `git rm -r --cached ${[...folders].join(" ")} keeps the files; if they were pushed, see "If a credential leaks" in SECURITY.md`,
  });
}
