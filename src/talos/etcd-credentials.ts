import { createPrivateKey, generateKeyPairSync } from "node:crypto";
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { parse } from "yaml";
import { z } from "zod";
import { CastleError } from "../errors/castle-error.ts";
import { Secret } from "../support/secret.ts";
import { type Talosctl, runTalosctl, withScratchFolder } from "./talosctl.ts";
import type { Credentials } from "./talosconfig.ts";

const pair = z.object({ crt: z.string(), key: z.string() });
const Authority = z.object({ certs: z.object({ etcd: pair, os: pair }) });

interface Grant {
  readonly issuer: "etcd" | "os";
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
  return createCredentials(tool, bundle, { issuer: "os", role: "os:etcd:backup", hours: 10 * 365 * 24 });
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
      issuer === "os" ? generateKeyPairSync("ed25519") : generateKeyPairSync("ec", { namedCurve: "P-256" });
    const clientPem = clientKey.export({ type: "pkcs8", format: "pem" }).toString();
    await Promise.all([
      writeFile(`${authority}.crt`, certificate, { mode: 0o600 }),
      writeFile(`${authority}.key`, key.reveal(), { mode: 0o600 }),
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

function readAuthority(
  bundle: Secret,
  issuer: Grant["issuer"],
): { readonly certificate: string; readonly key: Secret } {
  try {
    const { crt, key } = Authority.parse(parse(bundle.reveal())).certs[issuer];
    const pem = Buffer.from(key, "base64").toString().replaceAll("ED25519 PRIVATE KEY", "PRIVATE KEY");
    const pkcs8 = createPrivateKey(pem).export({ type: "pkcs8", format: "pem" });
    return { certificate: Buffer.from(crt, "base64").toString(), key: new Secret(pkcs8.toString()) };
  } catch {
    // The parsers' own messages would quote the secrets.
    throw new CastleError("talos/malformed", {
      message: `The cluster's secrets contain no certificate authority for ${issuer === "os" ? "Talos" : "etcd"}`,
      hint: "castle secrets shows what the secret store holds",
    });
  }
}
