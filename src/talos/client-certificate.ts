import { type KeyObject, X509Certificate, generateKeyPairSync, randomBytes, sign } from "node:crypto";
import { Secret } from "../support/secret.ts";
import type { Authority } from "./authorities.ts";
import { TAGS, encode, locateFields, parsePrivateKey } from "./der.ts";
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

const fromHex = (hex: string) => Buffer.from(hex, "hex");
const [COMMON_NAME, ORGANIZATION] = ["550403", "55040a"];
const VERSION_3 = encode(TAGS.version, encode(TAGS.integer, Buffer.from([2])));
const KEY_USAGE_SIGNATURE = fromHex("300e0603551d0f0101ff040403020780");
const EXTENDED_USAGE_CLIENT = fromHex("30130603551d25040c300a06082b06010505070302");
const ALGORITHMS = {
  ed25519: { hash: null, identifier: fromHex("300506032b6570") },
  ec: { hash: "sha256", identifier: fromHex("300a06082a8648ce3d040302") },
  rsa: { hash: "sha256", identifier: fromHex("300d06092a864886f70d01010b0500") },
};

/** Signs a new key for client authentication. `talosctl gen crt` sets no common name, and counts in whole hours. */
export function issueCredentials(
  authority: Authority,
  { user, group, now, expires }: ClientIdentity,
): Credentials {
  const signer = parsePrivateKey(authority.key);
  const issuer = Buffer.from(new X509Certificate(authority.certificate).raw);
  const { subject } = locateFields(issuer);
  const { hash, identifier } = selectAlgorithm(signer);
  const { publicKey, privateKey } =
    hash === null ? generateKeyPairSync("ed25519") : generateKeyPairSync("ec", { namedCurve: "P-256" });
  const content = encode(
    TAGS.sequence,
    VERSION_3,
    // The first byte keeps the serial number positive and free of padding.
    encode(TAGS.integer, Buffer.from([1]), randomBytes(16)),
    identifier,
    issuer.subarray(subject.start, subject.end),
    encode(TAGS.sequence, encodeTime(new Date(now.getTime() - CLOCK_SKEW_MS)), encodeTime(expires)),
    encode(TAGS.sequence, encodeName(ORGANIZATION, group), encodeName(COMMON_NAME, user)),
    publicKey.export({ type: "spki", format: "der" }),
    encode(TAGS.extensions, encode(TAGS.sequence, KEY_USAGE_SIGNATURE, EXTENDED_USAGE_CLIENT)),
  );
  const signature = encode(TAGS.bitString, Buffer.from([0]), sign(hash, content, signer));
  return {
    authority: authority.certificate,
    certificate: new X509Certificate(encode(TAGS.sequence, content, identifier, signature)).toString(),
    key: new Secret(privateKey.export({ type: "pkcs8", format: "pem" }).toString()),
  };
}

function selectAlgorithm({ asymmetricKeyType: type }: KeyObject) {
  return ALGORITHMS[type === "ed25519" || type === "ec" ? type : "rsa"];
}

function encodeName(oid: string, value: string): Buffer {
  const parts = [encode(TAGS.oid, fromHex(oid)), encode(TAGS.utf8String, Buffer.from(value))];
  return encode(TAGS.set, encode(TAGS.sequence, ...parts));
}

function encodeTime(date: Date): Buffer {
  const time = Buffer.from(`${date.toISOString().replaceAll(/[-:T]|\..*/g, "")}Z`);
  return date.getUTCFullYear() < 2050
    ? encode(TAGS.utcTime, time.subarray(2))
    : encode(TAGS.generalizedTime, time);
}
