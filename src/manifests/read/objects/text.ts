import { detectEncoding } from "../../../support/decode-text.ts";

/** The text of a file, or the reason why it cannot be decoded. */
export type FileText = { readonly text: string } | { readonly reason: string };

/** UTF-8 and UTF-16, with and without a byte order mark: PowerShell's `>` writes the latter. */
export function decodeText(bytes: Uint8Array): FileText {
  if (startsWith(bytes, "\0GITCRYPT")) return { reason: "it is encrypted by git-crypt" };
  try {
    return { text: new TextDecoder(detectEncoding(bytes), { fatal: true }).decode(bytes) };
  } catch {
    return { reason: "it is neither UTF-8 nor UTF-16" };
  }
}

function startsWith(bytes: Uint8Array, text: string): boolean {
  return Buffer.from(bytes.subarray(0, text.length)).toString("latin1") === text;
}
