import {
  type KeyObject,
  X509Certificate,
  createPrivateKey,
  createPublicKey,
  generateKeyPairSync,
  randomBytes,
} from "node:crypto";
import type { X509CertificateCreateParamsBase, X509CertificateCreateWithKeyParams } from "@peculiar/x509";
import type { Secret } from "./secret.ts";
import { DAY_MS } from "./units.ts";

/* Node.js reads X.509 certificates, but does not write them. */

export type CertificateFields = X509CertificateCreateParamsBase &
  Pick<X509CertificateCreateWithKeyParams, "issuer" | "subject">;

/** Both are PEM. */
export interface KeyAndCertificate {
  readonly key: string;
  readonly certificate: string;
}

/** The library is slow to load, and most commands sign nothing. */
export function loadX509(): Promise<typeof import("./x509-library.ts")> {
  return import("./x509-library.ts");
}

/** @param pem with the standard or the Talos label */
export function parsePrivateKey(pem: Secret): KeyObject {
  return createPrivateKey(pem.reveal().replaceAll("ED25519 PRIVATE KEY", "PRIVATE KEY"));
}

/**
 * Signs a certificate with a random serial number.
 * @param signer an Ed25519, ECDSA, or RSA key
 * @returns PEM
 */
export async function signCertificate(
  signer: KeyObject,
  publicKey: KeyObject,
  fields: CertificateFields,
): Promise<string> {
  const { X509CertificateGenerator } = await loadX509();
  const pkcs8 = signer.export({ type: "pkcs8", format: "der" });
  const certificate = await X509CertificateGenerator.create({
    ...fields,
    publicKey: publicKey.export({ type: "spki", format: "der" }),
    signingKey: await crypto.subtle.importKey("pkcs8", pkcs8, chooseAlgorithm(signer), false, ["sign"]),
  });
  return `${certificate.toString("pem")}\n`;
}

function chooseAlgorithm(signer: KeyObject) {
  const { kty, crv = "" } = signer.export({ format: "jwk" });
  if (kty === "RSA") return { name: "RSASSA-PKCS1-v1_5", hash: "SHA-256" };
  return kty === "EC" ? { name: "ECDSA", namedCurve: crv } : { name: crv };
}

/**
 * A server's key, and a certificate that is its own authority.
 * @param names such as `IP:127.0.0.1,DNS:localhost`
 */
export async function createSelfSigned(
  commonName: string,
  names: string,
  days: number,
): Promise<KeyAndCertificate> {
  const x509 = await loadX509();
  const { publicKey, privateKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
  const subject = new x509.Name([{ CN: [{ utf8String: commonName }] }]);
  // Without an identifier of the key, a client confuses authorities that have the same name.
  const keyId = randomBytes(20).toString("hex");
  const notBefore = new Date();
  const certificate = await signCertificate(privateKey, publicKey, {
    issuer: subject,
    subject,
    notBefore,
    notAfter: new Date(notBefore.getTime() + days * DAY_MS),
    extensions: [
      new x509.BasicConstraintsExtension(true, undefined, true),
      new x509.SubjectKeyIdentifierExtension(keyId),
      new x509.AuthorityKeyIdentifierExtension(keyId),
      new x509.SubjectAlternativeNameExtension(
        names
          .split(",")
          .map((name) => ({ type: name.startsWith("IP:") ? "ip" : "dns", value: name.replace(/^\w+:/, "") })),
      ),
    ],
  });
  return { key: privateKey.export({ type: "pkcs8", format: "pem" }).toString(), certificate };
}

/**
 * Signs a certificate again with a later expiry date, keeping its key, its subject, and its extensions.
 * @param authorityKey PEM, with the standard or the Talos label
 * @returns PEM; undefined if another key has signed the certificate
 */
export async function extendCertificate(
  pem: string,
  authorityKey: Secret,
  until: Date,
): Promise<string | undefined> {
  const signer = parsePrivateKey(authorityKey);
  const certificate = new X509Certificate(pem);
  if (!certificate.verify(createPublicKey(signer))) return undefined;
  const x509 = await loadX509();
  const { issuerName, subjectName, notBefore, extensions } = new x509.X509Certificate(certificate.raw);
  return signCertificate(signer, certificate.publicKey, {
    issuer: issuerName,
    subject: subjectName,
    notBefore,
    notAfter: until,
    extensions,
  });
}
