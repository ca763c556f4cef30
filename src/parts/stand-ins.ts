import { copyFile, link, mkdir, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { dirname, join, relative, sep } from "node:path";
import { groupBy } from "es-toolkit";
import { exists } from "../support/exists.ts";

/** Folder of a pinned module with packages that are compiled instead of upstream's of the same path. */
const FOLDER = "instead";

interface StandInOptions {
  /** File with the module's pins, such as `parts/traefik/go.mod`. */
  readonly pins: string;
  /** An empty folder on the file system of the module cache. */
  readonly work: string;
  /** Unpacked sources of a module, in the module cache. */
  readonly findSources: (module: string) => Promise<string>;
}

/**
 * Prepares a build without code that a lab never calls, such as cloud clients. Go does not allow replacing files in its
 * module cache, so each affected module gets a folder of links to its files, with some packages replaced.
 * @returns the go.mod to build with; undefined if the module has no stand-ins
 */
export async function prepareStandIns({
  pins,
  work,
  findSources,
}: StandInOptions): Promise<string | undefined> {
  const home = dirname(pins);
  const packages = await findPackages(join(home, FOLDER));
  if (packages.length === 0) return undefined;
  const text = await readFile(pins, "utf8");
  const modules = groupBy(packages, (path) => moduleOf(path, text));
  const replaced: string[] = [];
  for (const [module, paths] of Object.entries(modules)) {
    const folder = join(work, String(replaced.length));
    await linkTree(await findSources(module), folder);
    for (const path of paths) {
      const target = join(folder, path.slice(module.length));
      await removeSources(target, path, module);
      for (const name of await readdir(join(home, FOLDER, path))) {
        if (name.endsWith(".go")) await copyFile(join(home, FOLDER, path, name), join(target, name));
      }
    }
    replaced.push(`replace ${module} => ${folder}`);
  }
  const modfile = join(work, "go.mod");
  // Go allows one replacement per module, and the copied sources already come from the pinned replacement.
  const others = text.split("\n").filter((line) => !Object.hasOwn(modules, replacedModule(line) ?? ""));
  await writeFile(modfile, `${[...others, ...replaced].join("\n")}\n`);
  await copyFile(pins.replace(/mod$/, "sum"), join(work, "go.sum"));
  return modfile;
}

/** Import paths of the folders with Go files. */
async function findPackages(root: string): Promise<readonly string[]> {
  if (!(await exists(root))) return [];
  const files = await readdir(root, { recursive: true, withFileTypes: true });
  const folders = files
    .filter((entry) => entry.isFile() && entry.name.endsWith(".go"))
    .map((entry) => relative(root, entry.parentPath).split(sep).join("/"));
  return [...new Set(folders)].sort();
}

/** The module with the longest path that the package's begins with. */
function moduleOf(path: string, text: string): string {
  const required = [...text.matchAll(/^(?:require)?\s+(\S+) v\S+/gm)].map(([, module = ""]) => module);
  const [found] = required
    .filter((module) => path === module || path.startsWith(`${module}/`))
    .sort((one, other) => other.length - one.length);
  if (found === undefined) throw new Error(`${FOLDER}/${path} is in none of the required modules`);
  return found;
}

/** The module that a line of go.mod replaces: `replace PATH => …`, or the same without the word in a block. */
function replacedModule(line: string): string | undefined {
  return /^\s*(?:replace\s+)?(\S+)(?:\s+v\S+)?\s+=>/.exec(line)?.[1];
}

async function linkTree(from: string, to: string): Promise<void> {
  await mkdir(to, { recursive: true });
  for (const entry of await readdir(from, { withFileTypes: true })) {
    const [source, target] = [join(from, entry.name), join(to, entry.name)];
    if (entry.isDirectory()) await linkTree(source, target);
    else await link(source, target);
  }
}

/** Removes the files that Go would compile. A package that upstream has renamed must not come back unnoticed. */
async function removeSources(folder: string, path: string, module: string): Promise<void> {
  const names = await readdir(folder).catch(() => []);
  const sources = names.filter((name) => /\.(go|s|c|h)$/.test(name));
  if (sources.length === 0) {
    throw new Error(`${FOLDER}/${path} stands in for a package that the pinned ${module} does not have`);
  }
  for (const name of sources) await rm(join(folder, name));
}
