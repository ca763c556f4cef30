import { type KeyObject, createPrivateKey } from "node:crypto";
import type { Secret } from "./secret.ts";

/* Node.js reads X.509 certificates, but does not write them. See RFC 5280, section 4.1. */

export const TAGS = {
  integer: 0x02,
  bitString: 0x03,
  octetString: 0x04,
  oid: 0x06,
  utf8String: 0x0c,
  utcTime: 0x17,
  generalizedTime: 0x18,
  sequence: 0x30,
  set: 0x31,
  keyIdentifier: 0x80,
  dnsName: 0x82,
  ipAddress: 0x87,
  version: 0xa0,
  extensions: 0xa3,
} as const;

/** @param pem with the standard or the Talos label */
export function parsePrivateKey(pem: Secret): KeyObject {
  return createPrivateKey(pem.reveal().replaceAll("ED25519 PRIVATE KEY", "PRIVATE KEY"));
}

export function locateFields(certificate: Buffer): Record<"serial" | "validity" | "subject", Element> {
  const next = ({ end }: Element) => elementAt(certificate, end);
  const first = elementAt(certificate, elementAt(certificate, elementAt(certificate, 0).content).content);
  const serial = certificate[first.start] === TAGS.version ? next(first) : first;
  const validity = next(next(next(serial)));
  return { serial, validity, subject: next(validity) };
}

interface Element {
  readonly start: number;
  readonly content: number;
  readonly end: number;
}

/** An element of DER: its tag, its length in one byte or several, its content. */
export function elementAt(bytes: Buffer, start: number): Element {
  const length = bytes.readUInt8(start + 1);
  if (length < 0x80) return { start, content: start + 2, end: start + 2 + length };
  const count = length & 0x7f;
  const content = start + 2 + count;
  return { start, content, end: content + bytes.readUIntBE(start + 2, count) };
}

export function contentOf(bytes: Buffer, { content, end }: Element): Buffer {
  return bytes.subarray(content, end);
}

export function encode(tag: number, ...parts: readonly Uint8Array[]): Buffer {
  const content = Buffer.concat(parts);
  const { length } = content;
  if (length < 0x80) return Buffer.concat([Buffer.from([tag, length]), content]);
  const digits = length.toString(16);
  const size = Buffer.from(digits.padStart(digits.length + (digits.length % 2), "0"), "hex");
  return Buffer.concat([Buffer.from([tag, 0x80 | size.length]), size, content]);
}
