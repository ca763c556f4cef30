import { X509Certificate, createPrivateKey } from "node:crypto";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { createSelfSigned } from "../../support/sign-certificate.ts";
import { writeFileAtomic } from "../../support/write-file.ts";

export interface ServerCertificate {
  /** PEM */
  readonly key: string;
  /** PEM */
  readonly certificate: string;
  /** SHA-256, AA:BB:… */
  readonly fingerprint: string;
}

const VALIDITY_DAYS = 3650;
const LOOPBACK = "IP:127.0.0.1,DNS:localhost";

/**
 * Reads the server's key and self-signed certificate from the folder, or creates them. Both are in one
 * file, tls.pem (mode 0600), so a kill cannot leave a key without its certificate.
 * @param names such as `IP:192.168.1.1,DNS:acme.lan`; by default the loopback's
 */
export async function serverCertificate(folder: string, names = LOOPBACK): Promise<ServerCertificate> {
  const path = join(folder, "tls.pem");
  const kept = await readFile(path, "utf8").catch(() => "");
  const usable = split(kept);
  if (usable !== undefined) return usable;
  const { key, certificate } = await createSelfSigned("castle lab", names, VALIDITY_DAYS);
  await writeFileAtomic(path, key + certificate);
  return { key, certificate, fingerprint: new X509Certificate(certificate).fingerprint256 };
}

/** Splits the key and certificate; undefined if they are invalid, mismatched or expired. */
function split(pem: string): ServerCertificate | undefined {
  const key = /-----BEGIN PRIVATE KEY-----[^]+?-----END PRIVATE KEY-----\n?/.exec(pem)?.[0];
  const certificate = /-----BEGIN CERTIFICATE-----[^]+?-----END CERTIFICATE-----\n?/.exec(pem)?.[0];
  if (key === undefined || certificate === undefined) return undefined;
  try {
    const parsed = new X509Certificate(certificate);
    if (!parsed.checkPrivateKey(createPrivateKey(key)) || new Date(parsed.validTo) < new Date())
      return undefined;
    return { key, certificate, fingerprint: parsed.fingerprint256 };
  } catch {
    return undefined;
  }
}
