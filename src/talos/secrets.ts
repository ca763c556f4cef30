import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { Secret } from "../support/secret.ts";
import { type Talosctl, runTalosctl, withScratchFolder } from "./talosctl.ts";

/**
 * New secrets for a cluster: certificate authorities, tokens and keys, as the YAML that `talosctl gen secrets` writes.
 * They give full control of the cluster: keep them in the secret store.
 * @param version the Talos version whose contract they follow, with the leading v
 * @throws CastleError talos/render-failed, command/…
 */
export async function generateSecrets(tool: Talosctl, version: string): Promise<Secret> {
  return await withScratchFolder(tool, async (folder) => {
    const path = join(folder, "secrets.yaml");
    await runTalosctl(tool, ["gen", "secrets", "--talos-version", version, "--output-file", path]);
    return new Secret(await readFile(path, "utf8"));
  });
}
