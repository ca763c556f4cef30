import { type KeyObject, X509Certificate, generateKeyPairSync, randomBytes, sign } from "node:crypto";
import { TAGS, encode } from "./der.ts";

interface CertificateRequest {
  readonly signer: KeyObject;
  /** DER, as are the subject and the extensions. */
  readonly issuer: Uint8Array;
  readonly subject: Uint8Array;
  readonly publicKey: KeyObject;
  readonly from: Date;
  readonly expires: Date;
  readonly extensions: readonly Uint8Array[];
}

const fromHex = (hex: string) => Buffer.from(hex, "hex");
const ATTRIBUTES = { organization: "55040a", commonName: "550403" };
const VERSION_3 = encode(TAGS.version, encode(TAGS.integer, Buffer.from([2])));
const IS_AUTHORITY = fromHex("300f0603551d130101ff040530030101ff");
const EXTENSIONS = { subjectKey: "551d0e", alternativeNames: "551d11", authorityKey: "551d23" };
const ALGORITHMS = {
  ed25519: { hash: null, identifier: fromHex("300506032b6570") },
  ec: { hash: "sha256", identifier: fromHex("300a06082a8648ce3d040302") },
  rsa: { hash: "sha256", identifier: fromHex("300d06092a864886f70d01010b0500") },
};

/** @returns PEM */
export function signCertificate(request: CertificateRequest): string {
  const { signer, issuer, subject, publicKey, from, expires, extensions } = request;
  const type = signer.asymmetricKeyType;
  const { hash, identifier } = ALGORITHMS[type === "ed25519" || type === "ec" ? type : "rsa"];
  const content = encode(
    TAGS.sequence,
    VERSION_3,
    // The first byte keeps the serial number positive and free of padding.
    encode(TAGS.integer, Buffer.from([1]), randomBytes(16)),
    identifier,
    issuer,
    encode(TAGS.sequence, encodeTime(from), encodeTime(expires)),
    subject,
    publicKey.export({ type: "spki", format: "der" }),
    encode(TAGS.extensions, encode(TAGS.sequence, ...extensions)),
  );
  const signature = encode(TAGS.bitString, Buffer.from([0]), sign(hash, content, signer));
  return new X509Certificate(encode(TAGS.sequence, content, identifier, signature)).toString();
}

/**
 * A server's key, and a certificate that is its own authority. Both are PEM.
 * @param names such as `IP:127.0.0.1,DNS:localhost`; addresses are IPv4
 */
export function createSelfSigned(
  commonName: string,
  names: string,
  days: number,
): { readonly key: string; readonly certificate: string } {
  const { publicKey, privateKey: signer } = generateKeyPairSync("ec", { namedCurve: "P-256" });
  const subject = encodeName(["commonName", commonName]);
  const list = names
    .split(",")
    .map((name) =>
      name.startsWith("IP:")
        ? encode(TAGS.ipAddress, Buffer.from(name.slice("IP:".length).split(".").map(Number)))
        : encode(TAGS.dnsName, Buffer.from(name.slice("DNS:".length))),
    );
  // Without an identifier of the key, a client confuses authorities that have the same name.
  const keyId = randomBytes(20);
  const extensions = [
    IS_AUTHORITY,
    encodeExtension("subjectKey", encode(TAGS.octetString, keyId)),
    encodeExtension("authorityKey", encode(TAGS.sequence, encode(TAGS.keyIdentifier, keyId))),
    encodeExtension("alternativeNames", encode(TAGS.sequence, ...list)),
  ];
  const from = new Date();
  const expires = new Date(from.getTime() + days * 86_400_000);
  return {
    key: signer.export({ type: "pkcs8", format: "pem" }).toString(),
    certificate: signCertificate({ signer, issuer: subject, subject, publicKey, from, expires, extensions }),
  };
}

export function encodeName(...attributes: readonly (readonly [keyof typeof ATTRIBUTES, string])[]): Buffer {
  const sets = attributes.map(([name, value]) => {
    const parts = [encode(TAGS.oid, fromHex(ATTRIBUTES[name])), encode(TAGS.utf8String, Buffer.from(value))];
    return encode(TAGS.set, encode(TAGS.sequence, ...parts));
  });
  return encode(TAGS.sequence, ...sets);
}

function encodeExtension(name: keyof typeof EXTENSIONS, value: Uint8Array): Buffer {
  return encode(TAGS.sequence, encode(TAGS.oid, fromHex(EXTENSIONS[name])), encode(TAGS.octetString, value));
}

function encodeTime(date: Date): Buffer {
  const time = Buffer.from(`${date.toISOString().replaceAll(/[-:T]|\..*/g, "")}Z`);
  return date.getUTCFullYear() < 2050
    ? encode(TAGS.utcTime, time.subarray(2))
    : encode(TAGS.generalizedTime, time);
}
