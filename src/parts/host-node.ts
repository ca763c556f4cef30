import { chmod, copyFile } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { config, execPath } from "node:process";
import { run } from "../support/run.ts";
import { makeFolders } from "./debian-tree.ts";

export const HOST_NODE_LIBRARIES = "/usr/local/lib";

/** Copies the running Node.js and the files that it loads into an image's tree. Compiling Node.js would take hours. */
export async function copyHostNode(folder: string): Promise<void> {
  const copy = async (file: string, path: string) => {
    const names = dirname(path).split("/");
    await makeFolders(
      folder,
      names.map((_, index) => names.slice(0, index + 1).join("/")),
    );
    await copyFile(file, join(folder, path));
    await chmod(join(folder, path), 0o755);
  };
  await copy(execPath, "/usr/local/bin/node");
  const { stdout } = await run("ldd", [execPath]);
  for (const [, name = "", file = name] of stdout.matchAll(/^\s*(\S+)(?: => (.+))? \(0x/gm)) {
    if (!file.startsWith("/")) continue;
    // The loader has a fixed path, and /lib and /lib64 are links in the image.
    const isLoader = basename(name).startsWith("ld-") && name.startsWith("/");
    await copy(
      file,
      isLoader ? name.replace(/^\/lib/, "/usr/lib") : join(HOST_NODE_LIBRARIES, basename(name)),
    );
  }
  // Distributions keep some built-in modules outside the program.
  for (const [, file = ""] of JSON.stringify(config).matchAll(/NODE_SHARED_BUILTIN_\w+=(\/[^"]+)/g)) {
    await copy(file, file);
  }
}
