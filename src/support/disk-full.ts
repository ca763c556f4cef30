import { statfs } from "node:fs/promises";
import { dirname } from "node:path";
import { CastleError } from "./errors/castle-error.ts";
import { exists } from "./exists.ts";

/** The hint for a full disk. */
export const FREE_DISK = "free up disk space, then run the same command again";

/** Whether an error or its cause indicates a full disk or an exceeded quota. */
export function isDiskFull(error: unknown): boolean {
  for (let cause = error; cause instanceof Error; cause = cause.cause) {
    if (cause instanceof CastleError ? DISK_FULL.has(cause.code) : "code" in cause && isErrno(cause.code)) {
      return true;
    }
  }
  return false;
}

const DISK_FULL: ReadonlySet<string> = new Set(["command/disk-full", "parts/disk-full"]);

function isErrno(code: unknown): boolean {
  return code === "ENOSPC" || code === "EDQUOT";
}

/** The free space for a folder, which need not exist yet. */
export async function readFreeBytes(folder: string): Promise<number> {
  const parent = dirname(folder);
  if (parent !== folder && !(await exists(folder))) return readFreeBytes(parent);
  const { bavail, bsize } = await statfs(folder);
  return bavail * bsize;
}
