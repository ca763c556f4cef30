import { generateKeyPairSync } from "node:crypto";
import { Secret } from "../../support/secret.ts";
import { loadX509, parsePrivateKey, signCertificate } from "../../support/sign-certificate.ts";
import type { Authority } from "../../formats/secrets/ca-rotation.ts";
import type { Credentials } from "./talosconfig.ts";

export interface ClientIdentity {
  /** The common name. */
  readonly user?: string;
  /** The organization: a role in Talos, a group in Kubernetes. */
  readonly group: string;
  readonly now: Date;
  readonly expires: Date;
}

/** A certificate is valid this much earlier, for nodes whose clock is behind. */
const CLOCK_SKEW_MS = 300_000;

/** Signs a new key for client authentication. */
export async function issueCredentials(
  authority: Authority,
  { user, group, now, expires }: ClientIdentity,
): Promise<Credentials> {
  const signer = parsePrivateKey(authority.key);
  const x509 = await loadX509();
  const { publicKey, privateKey } =
    signer.asymmetricKeyType === "ed25519"
      ? generateKeyPairSync("ed25519")
      : generateKeyPairSync("ec", { namedCurve: "P-256" });
  return {
    authority: authority.certificate,
    certificate: await signCertificate(signer, publicKey, {
      issuer: new x509.X509Certificate(authority.certificate).subjectName,
      // The library would read a plain string as an escaped name, in which "#" and "\" are special.
      subject: new x509.Name([
        { O: [{ utf8String: group }] },
        ...(user === undefined ? [] : [{ CN: [{ utf8String: user }] }]),
      ]),
      notBefore: new Date(now.getTime() - CLOCK_SKEW_MS),
      notAfter: expires,
      extensions: [
        new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
        new x509.ExtendedKeyUsageExtension([x509.ExtendedKeyUsage.clientAuth]),
      ],
    }),
    key: new Secret(privateKey.export({ type: "pkcs8", format: "pem" }).toString()),
  };
}
