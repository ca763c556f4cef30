import { createPublicKey, randomBytes, sign, X509Certificate } from "node:crypto";
import type { Secret } from "../../support/secret.ts";
import { TAGS, contentOf, elementAt, encode, locateFields, parsePrivateKey } from "../../support/der.ts";

/** The hash for each signature algorithm, by OID. Ed25519 needs no separate hash. */
const HASHES: Readonly<Record<string, string | null>> = {
  "2b6570": null,
  "2a8648ce3d040302": "sha256",
  "2a8648ce3d040303": "sha384",
  "2a8648ce3d040304": "sha512",
  "2a864886f70d01010b": "sha256",
  "2a864886f70d01010c": "sha384",
  "2a864886f70d01010d": "sha512",
};

/** The length of a time with a two-digit year, which certificates use until 2049. */
const SHORT_TIME_BYTES = 13;

/**
 * Re-signs a certificate with a later expiry date, keeping its key and subject. See RFC 5280, section 4.1.
 * @param authorityKey PEM, with the standard or the Talos label
 * @returns PEM; undefined if the issuer differs or the signature algorithm is unsupported
 */
export function extendCertificate(pem: string, authorityKey: Secret, until: Date): string | undefined {
  const key = parsePrivateKey(authorityKey);
  const certificate = new X509Certificate(pem);
  if (!certificate.verify(createPublicKey(key))) return undefined;
  const bytes = Buffer.from(certificate.raw);
  const signed = elementAt(bytes, elementAt(bytes, 0).content);
  const algorithm = elementAt(bytes, signed.end);
  const hash = HASHES[contentOf(bytes, elementAt(bytes, algorithm.content)).toString("hex")];
  if (hash === undefined) return undefined;

  const { serial, validity } = locateFields(bytes);
  const end = elementAt(bytes, elementAt(bytes, validity.content).end);
  const time = `${until.toISOString().replaceAll(/[-:T]|\..*/g, "")}Z`;
  const isShort = end.end - end.content === SHORT_TIME_BYTES;
  if (isShort && until.getUTCFullYear() > 2049) return undefined;
  bytes.write(isShort ? time.slice(2) : time, end.content, "latin1");
  // A CA must not reuse a serial number. The first byte is kept so that the number stays positive. If it is only
  // padding, the second byte is kept too, because a smaller value would make the padding invalid.
  const changed = serial.content + (bytes[serial.content] === 0 ? 2 : 1);
  randomBytes(serial.end - changed).copy(bytes, changed);

  const content = bytes.subarray(signed.start, signed.end);
  const signature = encode(TAGS.bitString, Buffer.from([0]), sign(hash, content, key));
  const whole = encode(TAGS.sequence, content, bytes.subarray(algorithm.start, algorithm.end), signature);
  return new X509Certificate(whole).toString();
}
