import { createHash } from "node:crypto";
import { readdir, readFile } from "node:fs/promises";
import { dirname, join, parse, relative } from "node:path";
import { CastleError } from "../support/errors/castle-error.ts";
import { imageBase, nginxBase, nodeBase, vmInstallerBase, vmKernelBase, vmNodeBase } from "./debian-base.ts";
import { type Part, runsOnHost } from "./part.ts";
import { LAB_KERNEL_ARGS } from "./vm-catalogue.ts";
import type { HostPlatform } from "../support/architecture.ts";
import { memoize } from "../support/memoize.ts";
import { sha256 } from "../support/sha256.ts";

/** Increment this when a change to the assembly code changes its output. */
const ASSEMBLY_VERSION = 1;

export interface RecipeInputs {
  readonly catalogue: readonly Part[];
  /** The folder `parts/` with the pinned modules. */
  readonly modules: string;
  /** Of the nodes. */
  readonly architecture: "amd64" | "arm64";
  /** The machine that runs castle; by default Linux on the nodes' architecture. */
  readonly host?: HostPlatform;
}

/**
 * Each part's key, by name: a hash of all its inputs, including the keys of its dependencies. Changing a pin changes
 * only the keys of the parts that use it.
 */
export async function recipeKeys(inputs: RecipeInputs): Promise<ReadonlyMap<string, string>> {
  const keys = new Map<string, string>();
  const folders = new Map<string, Promise<string>>();
  for (const part of inputs.catalogue) {
    const needs = part.needs.map((need) => {
      const key = keys.get(need);
      if (key === undefined) {
        throw new CastleError("parts/unknown", {
          message: `${part.name} needs ${need}, which is not listed before it`,
        });
      }
      return key;
    });
    const folder = sourceFolder(part);
    let sources = "";
    if (folder !== undefined) {
      const release = "release" in part.source ? part.source.release : undefined;
      const hash = () => folderHash(join(inputs.modules, folder), release ?? "go");
      sources = await memoize(folders, `${folder}@${release}`, hash);
    }
    const { name, version, source } = part;
    const recipe = [
      ASSEMBLY_VERSION,
      namePlatform(part, inputs),
      name,
      version,
      source,
      debianBase(part),
      sources,
      needs,
    ];
    keys.set(name, sha256(JSON.stringify(recipe)));
  }
  return keys;
}

function namePlatform(part: Part, { architecture, host }: RecipeInputs): string {
  // Text files are the same everywhere.
  if (part.source.kind === "module-files") return "amd64";
  if (host === undefined || !runsOnHost(part)) return architecture;
  return host.os === "linux" ? host.architecture : `${host.os}/${host.architecture}`;
}

function sourceFolder({ source }: Part): string | undefined {
  if (source.kind === "go" || source.kind === "module-files") return source.group;
  if (source.kind === "nginx-base") return "nginx";
  if (source.kind === "vm-imager") return "vm";
  if (source.kind === "c") return source.file.split("/")[0];
  return undefined;
}

function debianBase({ source }: Part): unknown {
  if (source.kind === "node-rootfs") return nodeBase;
  if (source.kind === "nginx-base") return nginxBase;
  if (source.kind === "vm-imager") return [vmInstallerBase, vmKernelBase, vmNodeBase, LAB_KERNEL_ARGS];
  return source.kind === "image-base" ? imageBase : undefined;
}

/** @param pins name of the files with pins; those of other releases do not count */
async function folderHash(folder: string, pins: string): Promise<string> {
  const hash = createHash("sha256");
  const entries = await readdir(folder, { recursive: true, withFileTypes: true });
  const files = entries
    .filter((entry) => entry.isFile())
    .map(({ parentPath, name }) => join(parentPath, name));
  for (const file of files.sort()) {
    // Tests do not affect the build output.
    if (file.endsWith("_test.go")) continue;
    if (dirname(file) === folder && /\.(mod|sum)$/.test(file) && parse(file).name !== pins) continue;
    hash.update(`${relative(folder, file)}\0`).update(await readFile(file));
  }
  return hash.digest("hex");
}
