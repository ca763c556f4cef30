/** Detects the encoding from the BOM, or from the zero byte next to the first character, which is assumed to be ASCII. */
export function detectEncoding([first, second]: Uint8Array): "utf-8" | "utf-16le" | "utf-16be" {
  if ((first === 0xff && second === 0xfe) || (first !== 0 && second === 0)) return "utf-16le";
  const isBig = (first === 0xfe && second === 0xff) || (first === 0 && second !== 0 && second !== undefined);
  return isBig ? "utf-16be" : "utf-8";
}

/**
 * Decodes UTF-8, or UTF-16 with or without a BOM, as PowerShell's `>` and older editors write it. Anything else is
 * decoded as UTF-8 with replacement characters. If all lines end with CR alone, they get LF instead.
 */
export function decodeText(bytes: Uint8Array): string {
  const encoding = detectEncoding(bytes);
  // Preserves the BOM in case castle writes the file back.
  const text = new TextDecoder(encoding, { ignoreBOM: encoding === "utf-8" }).decode(bytes);
  return /\n(?!$)/.test(text) ? text : text.replaceAll(/\r(?!\r*\n)/g, "\n");
}
