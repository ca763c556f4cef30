import { access, mkdir, readdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import { env } from "node:process";
import type { Castle } from "../../../spec/castle.ts";
import { writeFileAtomic } from "../../../support/write-file.ts";
import type { ProxmoxConnection } from "./connection.ts";
import { PROVIDER, render } from "./render.ts";
import { readState } from "./state-file.ts";

/**
 * Writes what Terraform reads; mode 0700 of the folder guards what Terraform itself writes.
 * @param adoptedImages HOST/VOLUME of images that exist and that Terraform's state does not know yet
 * @returns a PEM file with the authorities that signed the endpoint's certificate, besides the system's folder of
 *   authorities
 */
export async function writeWorkspace(
  castle: Castle,
  connection: ProxmoxConnection,
  directory: string,
  adoptedImages: readonly string[] = [],
): Promise<string | undefined> {
  await mkdir(directory, { recursive: true, mode: 0o700 });
  const known = (await readState(directory)).flatMap(({ image }) => (image === undefined ? [] : [image]));
  const storedImages = new Set([...known, ...adoptedImages]);
  await writeIfChanged(join(directory, "main.tf.json"), render(castle, connection, storedImages));
  const pem = connection.trust.kind === "certificate" ? connection.trust.pem : await extraAuthorities();
  if (pem === undefined) return undefined;
  const certificate = join(directory, "endpoint.pem");
  await writeIfChanged(certificate, pem);
  return certificate;
}

/** The CAs from both the Node.js and Go environment variables, for the provider to trust. */
async function extraAuthorities(): Promise<string | undefined> {
  const { NODE_EXTRA_CA_CERTS: extra = "", SSL_CERT_FILE: others = "" } = env;
  if (extra === "") return undefined;
  const files = [extra, others].filter((file) => file !== "");
  // Node itself only warns of a file that it cannot read.
  const texts = await Promise.all(files.map((file) => readFile(file, "utf8").catch(() => "")));
  return texts.join("\n");
}

/**
 * A fast check of whether `terraform init` has installed the pinned provider. If it is wrong, the next command fails
 * and triggers init.
 */
export async function isInitialized(directory: string): Promise<boolean> {
  const lock = await readFile(join(directory, ".terraform.lock.hcl"), "utf8").catch(() => "");
  if (!lock.includes(`"${PROVIDER.version}"`)) return false;
  try {
    const providers = join(directory, ".terraform", "providers");
    for (const registry of await readdir(providers)) {
      const versions = join(providers, registry, PROVIDER.source, PROVIDER.version);
      const [platform] = await readdir(versions).catch(() => []);
      if (platform === undefined) continue;
      // Follows the link into a mirror or a plugin cache, which may be gone.
      await access(join(versions, platform));
      return true;
    }
    return false;
  } catch {
    return false;
  }
}

async function writeIfChanged(path: string, content: string): Promise<void> {
  const before = await readFile(path, "utf8").catch(() => undefined);
  if (before !== content) await writeFileAtomic(path, content);
}
