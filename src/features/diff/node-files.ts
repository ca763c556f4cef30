import { readFileSync, realpathSync, statSync } from "node:fs";
import { relative, resolve, sep } from "node:path";
import { decodeText } from "../../support/decode-text.ts";

export interface TreeFile {
  readonly root: string;
  /** From the root. */
  readonly path: string;
  /** The same after following links. */
  readonly target: string;
  readonly text: string;
}

export const MAX_FILE_MIB = 8;

/** Undefined if the file is missing, unreadable, too large, or outside the tree. */
export function readTreeFile(root: string, path: string): TreeFile | undefined {
  try {
    const real = realpathSync.native(resolve(root, path));
    const parts = relative(realpathSync.native(root), real).split(sep);
    if (parts.some((part) => ["..", ".git", ".castle"].includes(part))) return undefined;
    const status = statSync(real);
    if (!status.isFile() || status.size > MAX_FILE_MIB * 2 ** 20) return undefined;
    const text = decodeText(readFileSync(real)).replaceAll(/\r\n?/g, "\n");
    return { root, path, target: parts.join("/"), text };
  } catch {
    return undefined;
  }
}
