import { getBOMEncoding, legacyHookDecode } from "@exodus/bytes/encoding-lite.js";
import { tryCall } from "./try-call.ts";

/**
 * Decodes UTF-8, or UTF-16 with a byte order mark, as PowerShell's `>` writes it. The mark is dropped, and invalid
 * bytes become U+FFFD.
 */
export function decodeText(bytes: Uint8Array): string {
  return legacyHookDecode(bytes);
}

/** Like `decodeText`, but returns undefined if any bytes are invalid. */
export function decodeValidText(bytes: Uint8Array): string | undefined {
  return tryCall(() => new TextDecoder(getBOMEncoding(bytes) ?? "utf-8", { fatal: true }).decode(bytes));
}

/** Like `decodeText`, but keeps the mark of a UTF-8 file, so that castle writes it back after an edit. */
export function decodeEditableText(bytes: Uint8Array): string {
  return (getBOMEncoding(bytes) === "utf-8" ? "\uFEFF" : "") + decodeText(bytes);
}
