import { createPrivateKey, createPublicKey, randomBytes, sign, X509Certificate } from "node:crypto";
import type { Secret } from "../support/secret.ts";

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

const [SEQUENCE, BIT_STRING, VERSION] = [0x30, 0x03, 0xa0];
/** The length of a time with a two-digit year, which certificates use until 2049. */
const SHORT_TIME_BYTES = 13;

/**
 * Re-signs a certificate with a later expiry date, keeping its key and subject. See RFC 5280, section 4.1.
 * @param authorityKey PEM, with the standard or the Talos label
 * @returns PEM; undefined if the issuer differs or the signature algorithm is unsupported
 */
export function extendCertificate(pem: string, authorityKey: Secret, until: Date): string | undefined {
  const key = createPrivateKey(authorityKey.reveal().replaceAll("ED25519 PRIVATE KEY", "PRIVATE KEY"));
  const certificate = new X509Certificate(pem);
  if (!certificate.verify(createPublicKey(key))) return undefined;
  const bytes = Buffer.from(certificate.raw);
  const signed = elementAt(bytes, elementAt(bytes, 0).content);
  const algorithm = elementAt(bytes, signed.end);
  const hash = HASHES[contentOf(bytes, elementAt(bytes, algorithm.content)).toString("hex")];
  if (hash === undefined) return undefined;

  const first = elementAt(bytes, signed.content);
  const serial = bytes[first.start] === VERSION ? elementAt(bytes, first.end) : first;
  const issuer = elementAt(bytes, elementAt(bytes, serial.end).end);
  const validity = elementAt(bytes, issuer.end);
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
  const signature = encode(BIT_STRING, Buffer.from([0]), sign(hash, content, key));
  const whole = encode(SEQUENCE, content, bytes.subarray(algorithm.start, algorithm.end), signature);
  return new X509Certificate(whole).toString();
}

interface Element {
  readonly start: number;
  readonly content: number;
  readonly end: number;
}

/** An element of DER: its tag, its length in one byte or several, its content. */
function elementAt(bytes: Buffer, start: number): Element {
  const length = bytes.readUInt8(start + 1);
  if (length < 0x80) return { start, content: start + 2, end: start + 2 + length };
  const count = length & 0x7f;
  const content = start + 2 + count;
  return { start, content, end: content + bytes.readUIntBE(start + 2, count) };
}

function contentOf(bytes: Buffer, { content, end }: Element): Buffer {
  return bytes.subarray(content, end);
}

function encode(tag: number, ...parts: readonly Uint8Array[]): Buffer {
  const content = Buffer.concat(parts);
  const { length } = content;
  if (length < 0x80) return Buffer.concat([Buffer.from([tag, length]), content]);
  const digits = length.toString(16);
  const size = Buffer.from(digits.padStart(digits.length + (digits.length % 2), "0"), "hex");
  return Buffer.concat([Buffer.from([tag, 0x80 | size.length]), size, content]);
}
