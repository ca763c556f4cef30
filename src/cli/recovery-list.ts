import { readFile } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { type CastleContext, resolvePaths } from "../context/context.ts";
import { ignoreFailure } from "../errors/failure.ts";
import { homeOf } from "../lifecycle/home.ts";
import { getLab } from "../spec/lab.ts";
import { run } from "../support/run.ts";
import { writeFileAtomic } from "../support/write-file.ts";

/** What the user needs if this machine is lost. It is empty if it has been shown, and for a lab without backups. */
export async function takeRecoveryList(context: CastleContext): Promise<readonly string[]> {
  const { castle, env, folder, path } = context;
  const { backup, files, name, secrets } = castle;
  if (getLab(castle) !== undefined && backup === undefined) return [];
  const items = [
    `the age identity in ${env["CASTLE_AGE_IDENTITY"] === undefined ? resolvePaths(context).identity : "CASTLE_AGE_IDENTITY"}: nothing else decrypts the secrets and backups`,
    `${basename(path)}${(files?.size ?? 0) > 0 ? " and the files that it refers to" : ""}`,
    (secrets?.kind ?? "file") === "file"
      ? `${name}.secrets.age, which is safe to commit`
      : "the client ID and secret for Infisical",
    ...(backup?.to === undefined
      ? []
      : [
          backup.to.startsWith("s3://")
            ? `the endpoint and an access key for ${backup.to}`
            : `the backups in ${backup.to}`,
        ]),
  ];
  const shown = join(homeOf(folder, name).folder, "recovery.txt");
  const text = `${items.join("\n")}\n`;
  if ((await readFile(shown, "utf8").catch(() => "")) === text) return [];
  await writeFileAtomic(shown, text);
  return items;
}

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
