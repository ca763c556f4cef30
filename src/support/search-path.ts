import { existsSync, statSync } from "node:fs";
import { delimiter } from "node:path";

/**
 * Removes the entries of PATH that this user cannot search, as `su` may leave them. With one of those, starting a
 * missing program fails with EACCES instead of ENOENT.
 */
export function dropUnsearchableFolders(env: NodeJS.ProcessEnv): void {
  const folders = env["PATH"]?.split(delimiter).filter((folder) => {
    try {
      // The final dot needs permission to search. A folder that does not exist yet stays.
      return statSync(`${folder}/.`, { throwIfNoEntry: false })?.isDirectory() ?? !existsSync(folder);
    } catch {
      return false;
    }
  });
  // An empty PATH would mean the current folder.
  if (folders !== undefined) env["PATH"] = folders.join(delimiter) || "/nonexistent";
}
