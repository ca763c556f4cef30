import { createHash } from "node:crypto";
import { splitChunks } from "./chunks.ts";

/** In hexadecimal digits. */
export function sha256(content: Uint8Array | string): string {
  return computeDigest("sha256", content).toString("hex");
}

/** Also for 2 GiB and more. */
export function computeDigest(algorithm: "sha256" | "md5", content: Uint8Array | string): Buffer {
  const hash = createHash(algorithm);
  for (const chunk of typeof content === "string" ? [content] : splitChunks(content)) hash.update(chunk);
  return hash.digest();
}
