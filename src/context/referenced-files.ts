import { readFile, stat } from "node:fs/promises";
import type { ReferencedFile, UnreadableFile } from "../spec/references.ts";
import { decodeText } from "../support/decode-text.ts";
import { Secret } from "../support/secret.ts";

const MAX_FILE_MIB = 8;

/** Reads a file that castle.yaml names with "@path". */
export async function readReferencedFile(path: string): Promise<ReferencedFile | UnreadableFile> {
  try {
    const status = await stat(path);
    if (!status.isFile()) return { problem: "is not a file", hint: "name each file in an entry of its own" };
    if (status.size > MAX_FILE_MIB * 2 ** 20) {
      return { problem: `is larger than ${MAX_FILE_MIB} MiB`, hint: "let Flux apply large manifests" };
    }
    const bytes = await readFile(path);
    const text = decodeText(bytes)
      .replace(/^\uFEFF/, "")
      .replaceAll(/\r\n?/g, "\n");
    return { bytes, text: new Secret(text), encrypted: false };
  } catch (error) {
    const code = error instanceof Error && "code" in error ? String(error.code) : "unknown cause";
    return code === "ENOENT"
      ? {
          problem: "does not exist",
          hint: `paths start at the folder of the spec: castle looked for ${path}`,
        }
      : { problem: `cannot be read (${code})`, hint: `check the path and the permissions of ${path}` };
  }
}
