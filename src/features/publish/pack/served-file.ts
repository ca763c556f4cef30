import type { LayerKind } from "../release.ts";

/** Extensions of the files that pages load. */
export const ASSET_ENDINGS =
  "avif|css|eot|gif|ico|jpe?g|js|json|map|mjs|mp3|mp4|ogg|otf|pdf|png|svg|ttf|wasm|webm|webmanifest|webp|woff2?";

/**
 * Assets with a hash of the content in their name, as Hugo creates them: `app.<64>.css`, `cat_hu_<16>.webp`. Digits
 * alone are more likely a date.
 */
export const fingerprint = new RegExp(`[._-](?![0-9]+[.])[0-9a-f]{16,128}[.](?:${ASSET_ENDINGS})$`);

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
