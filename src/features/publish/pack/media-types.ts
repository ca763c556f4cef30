import { isUtf8 } from "node:buffer";
import { posix } from "node:path";
import { parseJson } from "../../../support/json.ts";

/**
 * Media type → extensions. Replaces the base image's mime.types, which lacks types that browsers insist on and differs
 * between versions of nginx.
 */
export const MEDIA_TYPES: Readonly<Record<string, string>> = {
  "application/atom+xml": "atom",
  "application/dash+xml": "mpd",
  "application/epub+zip": "epub",
  "application/geo+json": "geojson",
  "application/gpx+xml": "gpx",
  "application/gzip": "gz tgz",
  "application/java-archive": "jar",
  "application/json": "json map",
  "application/ld+json": "jsonld",
  "application/manifest+json": "webmanifest",
  "application/msword": "doc",
  "application/pdf": "pdf",
  "application/postscript": "ps eps ai",
  "application/rdf+xml": "rdf",
  "application/rss+xml": "rss",
  "application/rtf": "rtf",
  "application/toml": "toml",
  "application/vnd.android.package-archive": "apk",
  "application/vnd.apple.mpegurl": "m3u8",
  "application/vnd.google-earth.kml+xml": "kml",
  "application/vnd.google-earth.kmz": "kmz",
  "application/vnd.ms-excel": "xls",
  "application/vnd.ms-fontobject": "eot",
  "application/vnd.ms-powerpoint": "ppt",
  "application/vnd.oasis.opendocument.presentation": "odp",
  "application/vnd.oasis.opendocument.spreadsheet": "ods",
  "application/vnd.oasis.opendocument.text": "odt",
  "application/vnd.openxmlformats-officedocument.presentationml.presentation": "pptx",
  "application/vnd.openxmlformats-officedocument.spreadsheetml.sheet": "xlsx",
  "application/vnd.openxmlformats-officedocument.wordprocessingml.document": "docx",
  "application/wasm": "wasm",
  "application/x-subrip": "srt",
  "application/x-tar": "tar",
  "application/x-x509-ca-cert": "crt der pem",
  "application/x-xpinstall": "xpi",
  "application/xhtml+xml": "xhtml",
  "application/yaml": "yaml yml",
  "application/zip": "zip",
  "audio/aac": "aac",
  "audio/flac": "flac",
  "audio/midi": "mid midi",
  "audio/mp4": "m4a m4b",
  "audio/mpeg": "mp3",
  "audio/ogg": "oga ogg opus",
  "audio/wav": "wav",
  "audio/webm": "weba",
  "font/collection": "ttc",
  "font/otf": "otf",
  "font/ttf": "ttf",
  "font/woff": "woff",
  "font/woff2": "woff2",
  "image/apng": "apng",
  "image/avif": "avif",
  "image/bmp": "bmp",
  "image/gif": "gif",
  "image/heic": "heic",
  "image/heif": "heif",
  "image/jpeg": "jpg jpeg jpe jfif",
  "image/jxl": "jxl",
  "image/png": "png",
  "image/svg+xml": "svg svgz",
  "image/tiff": "tif tiff",
  "image/webp": "webp",
  "image/x-icon": "ico",
  "model/gltf+json": "gltf",
  "model/gltf-binary": "glb",
  "text/calendar": "ics",
  "text/css": "css",
  "text/csv": "csv",
  "text/html": "html htm shtml",
  "text/javascript": "js cjs jsm mjs",
  "text/markdown": "md markdown",
  "text/plain": "txt asc",
  "text/tab-separated-values": "tsv",
  "text/vcard": "vcf",
  "text/vtt": "vtt",
  "text/xml": "xml opml xsd xsl xslt",
  "video/3gpp": "3gp",
  "video/mp2t": "ts",
  "video/mp4": "mp4 m4v",
  "video/mpeg": "mpeg mpg",
  "video/ogg": "ogv",
  "video/quicktime": "mov",
  "video/webm": "webm",
  "video/x-matroska": "mkv",
  "video/x-msvideo": "avi",
};

const EXTENSIONS = new Set(Object.values(MEDIA_TYPES).flatMap((list) => list.split(" ")));

/** Detects text in a file with an unknown extension or none, as `hugo server` does. */
export function sniffMediaType(path: string, content: Buffer): string | undefined {
  if (EXTENSIONS.has(posix.extname(path).slice(1).toLowerCase()) || !isText(content)) return undefined;
  const start = content.toString("utf8", 0, 512).trimStart();
  if (/^<(?:!doctype html|html|head|body)[\s>]/i.test(start)) return "text/html";
  if (/^[[{]/.test(start) && parseJson(content.toString()) !== undefined) return "application/json";
  return start.startsWith("<?xml") ? "text/xml" : "text/plain";
}

export function isText(content: Buffer): boolean {
  return !content.includes(0) && isUtf8(content);
}
