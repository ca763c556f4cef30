import { X509Certificate, generateKeyPairSync } from "node:crypto";
import { locateFields, parsePrivateKey } from "../../support/der.ts";
import { Secret } from "../../support/secret.ts";
import { encodeName, signCertificate } from "../../support/sign-certificate.ts";
import type { Authority } from "../../formats/secrets/ca-rotation.ts";
import type { Credentials } from "./talosconfig.ts";

export interface ClientIdentity {
  /** The common name. */
  readonly user: string;
  /** The organization: a role in Talos, a group in Kubernetes. */
  readonly group: string;
  readonly now: Date;
  readonly expires: Date;
}

/** A certificate is valid this much earlier, for nodes whose clock is behind. */
const CLOCK_SKEW_MS = 300_000;

const KEY_USAGE_SIGNATURE = Buffer.from("300e0603551d0f0101ff040403020780", "hex");
const EXTENDED_USAGE_CLIENT = Buffer.from("30130603551d25040c300a06082b06010505070302", "hex");

/** Signs a new key for client authentication. `talosctl gen crt` sets no common name, and counts in whole hours. */
export function issueCredentials(
  authority: Authority,
  { user, group, now, expires }: ClientIdentity,
): Credentials {
  const signer = parsePrivateKey(authority.key);
  const issuer = Buffer.from(new X509Certificate(authority.certificate).raw);
  const { subject } = locateFields(issuer);
  const { publicKey, privateKey } =
    signer.asymmetricKeyType === "ed25519"
      ? generateKeyPairSync("ed25519")
      : generateKeyPairSync("ec", { namedCurve: "P-256" });
  return {
    authority: authority.certificate,
    certificate: signCertificate({
      signer,
      issuer: issuer.subarray(subject.start, subject.end),
      subject: encodeName(["organization", group], ["commonName", user]),
      publicKey,
      from: new Date(now.getTime() - CLOCK_SKEW_MS),
      expires,
      extensions: [KEY_USAGE_SIGNATURE, EXTENDED_USAGE_CLIENT],
    }),
    key: new Secret(privateKey.export({ type: "pkcs8", format: "pem" }).toString()),
  };
}
