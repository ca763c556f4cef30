import { X509Certificate } from "node:crypto";
import { tryCall } from "../support/try-call.ts";
import { text } from "./schema-parts.ts";

/** Every certificate of a PEM text. @throws Error if the content of one cannot be read */
export function certificatesIn(pem: string): readonly X509Certificate[] {
  const found = pem.match(/-----BEGIN CERTIFICATE-----[^]+?-----END CERTIFICATE-----/g) ?? [];
  return found.map((one) => new X509Certificate(one));
}

/** The roots of a private CA. Checked here because later consumers would drop all certificates if one is damaged. */
export const rootCertificates = text(
  /^-----BEGIN CERTIFICATE-----\s[\s\S]+-----END CERTIFICATE-----\s*$/,
  "a certificate in PEM, from -----BEGIN CERTIFICATE----- to -----END CERTIFICATE-----",
).refine(isReadable, {
  error: "a complete certificate: the text between its first and last line is damaged",
});

function isReadable(pem: string): boolean {
  return tryCall(() => certificatesIn(pem).length > 0) ?? false;
}
