import { readFile, readdir, rename, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { run } from "../support/run.ts";

/** Go's caches of a build of the parts; never the user's own, since they grow to 12 GiB. */
export class GoCaches {
  readonly root: string;
  readonly build: string;
  readonly modules: string;
  /** The compiler's and linker's temporary folder. If neither is running, its contents are leftovers of killed processes. */
  readonly temporary: string;

  constructor(root: string) {
    this.root = root;
    this.build = join(root, "build");
    this.modules = join(root, "mod");
    this.temporary = join(root, "tmp");
  }

  async clearTemporary(): Promise<void> {
    await rm(this.temporary, { recursive: true, force: true });
  }

  /** Deletes unneeded modules (`path@version`) one at a time. */
  async dropModules(needed: ReadonlySet<string>): Promise<void> {
    const escaped = new Set([...needed].map(escape));
    for (const module of await this.#unpacked()) if (!escaped.has(module)) await this.#dropModule(module);
  }

  /** Deletes the build cache. The next build recompiles shared packages. */
  async dropBuild(): Promise<void> {
    await rm(this.build, { recursive: true, force: true });
  }

  async drop(): Promise<void> {
    await remove(this.root);
  }

  /** `path@version` of every module that is unpacked, as the cache spells it. */
  async #unpacked(below = ""): Promise<string[]> {
    const entries = await readdir(join(this.modules, below), { withFileTypes: true }).catch(() => []);
    const found: string[] = [];
    for (const entry of entries) {
      const path = below === "" ? entry.name : `${below}/${entry.name}`;
      if (!entry.isDirectory() || path === "cache") continue;
      if (entry.name.includes("@")) found.push(path);
      else found.push(...(await this.#unpacked(path)));
    }
    return found;
  }

  async #dropModule(module: string): Promise<void> {
    const at = module.lastIndexOf("@");
    const [path, version] = [module.slice(0, at), module.slice(at + 1)];
    const download = join(this.modules, "cache", "download", path, "@v", version);
    // Done first, so Go treats the folder as partly unpacked if castle is killed before removing it. It is a rename
    // because a full disk cannot take a new file.
    await rename(`${download}.zip`, `${download}.partial`).catch(() => writeFile(`${download}.partial`, ""));
    await remove(join(this.modules, module));
    await rm(`${download}.partial`, { force: true });
  }
}

/** The modules (`path@version`) that have a content hash in the matching .sum files: a superset of what a build reads. */
export async function neededModules(modules: string, files: Iterable<string>): Promise<ReadonlySet<string>> {
  const needed = new Set<string>();
  for (const file of files) {
    // A module without dependencies has no sums.
    const sums = await readFile(join(modules, file.replace(/mod$/, "sum")), "utf8").catch(() => "");
    for (const line of sums.split("\n")) {
      const [path, version] = line.split(" ");
      if (path === undefined || version === undefined || version.endsWith("/go.mod")) continue;
      needed.add(`${path}@${version}`);
    }
  }
  return needed;
}

/** Escapes uppercase letters as the module cache does. */
function escape(module: string): string {
  return module.replace(/[A-Z]/g, (letter) => `!${letter.toLowerCase()}`);
}

async function remove(folder: string): Promise<void> {
  // The module cache is read-only on purpose, which stops rm for any user but root.
  await run("chmod", ["-R", "u+w", folder], { accept: [1], timeout: 300_000 });
  await rm(folder, { recursive: true, force: true });
}
