import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { Secret } from "../../support/secret.ts";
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

/** The secrets of a running cluster, from the configuration of a control plane. @throws CastleError talos/render-failed */
export async function extractSecrets(tool: Talosctl, config: Secret): Promise<Secret> {
  return await withScratchFolder(tool, async (folder) => {
    const [from, to] = [join(folder, "controlplane.yaml"), join(folder, "secrets.yaml")];
    await writeFile(from, config.reveal(), { mode: 0o600 });
    await runTalosctl(tool, ["gen", "secrets", "--from-controlplane-config", from, "--output-file", to]);
    return new Secret(await readFile(to, "utf8"));
  });
}
