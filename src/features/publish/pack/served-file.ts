import type { LayerKind } from "../release.ts";

/** Names with a hash of the content, as Hugo creates them: `app.<64>.css`, `cat_hu_<16>.webp`. */
export const fingerprint = /[._-][0-9a-f]{16,128}\.[a-z0-9]+$/;

/** Pictures, fonts, videos and archives: large files that rarely change. */
const media = /\.(?:avif|gif|ico|jpe?g|mp3|mp4|ogg|otf|pdf|png|svg|tar|tgz|ttf|wasm|webm|webp|woff2?|zip)$/i;

/** Files that rarely change get their own layer, so that a new text does not upload them again. */
export function layerKind(path: string): Extract<LayerKind, "assets" | "html"> {
  return fingerprint.test(path.toLowerCase()) || media.test(path) ? "assets" : "html";
}

/** Extensions of files that compress well. */
export const TEXT_ENDINGS =
  "css csv htm html js json map md mjs rss svg ttf txt wasm webmanifest xml xsl".split(" ");
const text = new RegExp(`\\.(?:${TEXT_ENDINGS.join("|")})$`, "i");
/** Minimum bytes: for smaller files, a compressed copy saves no packet. */
export const SMALLEST_COMPRESSED = 1024;

/** Whether the image gets a compressed copy for nginx. */
export function isCompressible(path: string, bytes: number): boolean {
  return bytes >= SMALLEST_COMPRESSED && text.test(path);
}

/** Earliest time and range of times made from content, in seconds: 2001 to 2018. */
export const FIRST_TIME = 1_000_000_000;
export const TIME_SPAN = 2 ** 29;

/**
 * A modification time made from the content. nginx makes the ETag from time and size, so with a fixed time, an edit of
 * the same size would get the answer "not modified".
 * @param sha256 hex
 * @returns seconds since 1970
 */
export function contentTime(sha256: string): number {
  return FIRST_TIME + (Number.parseInt(sha256.slice(0, 8), 16) % TIME_SPAN);
}
