import { generateKeyPairSync } from "node:crypto";
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { Secret } from "../../support/secret.ts";
import { readAuthority } from "./authorities.ts";
import { parsePrivateKey } from "../../support/der.ts";
import { type Talosctl, runTalosctl, withScratchFolder } from "./talosctl.ts";
import type { Credentials } from "./talosconfig.ts";

interface Grant {
  readonly issuer: "etcd" | "talos";
  readonly role: string;
  readonly hours: number;
}

/**
 * A client certificate for etcd itself, signed by its authority, as Talos makes them for its own use.
 * @param bundle the cluster's secrets, as `talosctl gen secrets` wrote them
 * @throws CastleError talos/malformed, talos/render-failed, command/…
 */
export function createEtcdCredentials(tool: Talosctl, bundle: Secret): Promise<Credentials> {
  return createCredentials(tool, bundle, { issuer: "etcd", role: "os:admin", hours: 24 });
}

/** Credentials for the Talos API that can only read etcd's status and snapshots. Valid for as long as the Talos CA. */
export function createSnapshotCredentials(tool: Talosctl, bundle: Secret): Promise<Credentials> {
  return createCredentials(tool, bundle, { issuer: "talos", role: "os:etcd:backup", hours: 10 * 365 * 24 });
}

async function createCredentials(
  tool: Talosctl,
  bundle: Secret,
  { issuer, role, hours }: Grant,
): Promise<Credentials> {
  const { certificate, key } = readAuthority(bundle, issuer);
  return await withScratchFolder(tool, async (folder) => {
    const [authority, client] = [join(folder, "authority"), join(folder, "client")];
    // talosctl signs only for keys of the authority's own kind.
    const { privateKey: clientKey } =
      issuer === "talos"
        ? generateKeyPairSync("ed25519")
        : generateKeyPairSync("ec", { namedCurve: "P-256" });
    const clientPem = clientKey.export({ type: "pkcs8", format: "pem" }).toString();
    await Promise.all([
      writeFile(`${authority}.crt`, certificate, { mode: 0o600 }),
      writeFile(`${authority}.key`, parsePrivateKey(key).export({ type: "pkcs8", format: "pem" }), {
        mode: 0o600,
      }),
      writeFile(`${client}.key`, clientPem, { mode: 0o600 }),
    ]);
    await runTalosctl(tool, ["gen", "csr", `--key=${client}.key`, "--ip=127.0.0.1", `--roles=${role}`]);
    const lifetime = `--hours=${hours}`;
    await runTalosctl(tool, [
      "gen",
      "crt",
      `--ca=${authority}`,
      `--csr=${client}.csr`,
      `--name=${client}`,
      lifetime,
    ]);
    return {
      authority: certificate,
      certificate: await readFile(`${client}.crt`, "utf8"),
      key: new Secret(clientPem),
    };
  });
}
