import { createHash } from "node:crypto";
import { readFile, rm } from "node:fs/promises";
import { join } from "node:path";
import { unzipSync } from "fflate";
import { CastleError } from "../support/errors/castle-error.ts";
import { sha256 } from "../support/sha256.ts";
import { tryCall } from "../support/try-call.ts";
import { type PinnedModule, pinsFile } from "./part.ts";

/** A Go module as a module proxy serves it: https://go.dev/ref/mod#goproxy-protocol */
export interface ModuleZip {
  /** MODULE@VERSION, the folder of its files in the archive. */
  readonly id: string;
  /** Below the proxy's URL, without `.zip` or `.mod`. */
  readonly path: string;
  /** From go.sum. */
  readonly hash: string;
}

/** @param modules the folder `parts/` */
export async function findModuleZip(modules: string, pins: PinnedModule, module: string): Promise<ModuleZip> {
  const file = join(modules, pinsFile(pins));
  const required = await readRows(file, module);
  const version = required.find(([first]) => first?.startsWith("v"))?.[0];
  const hash = (await readRows(file.replace(/mod$/, "sum"), module)).find(
    ([first]) => first === version,
  )?.[1];
  if (hash === undefined) throw new Error(`${file} does not pin ${module}`);
  const path = `${module}/@v/${version}`.replaceAll(/[A-Z]/g, (letter) => `!${letter.toLowerCase()}`);
  return { id: `${module}@${version}`, path, hash };
}

/** The words after the module's path, for each line that starts with it. */
async function readRows(file: string, module: string): Promise<readonly (readonly string[])[]> {
  const lines = (await readFile(file, "utf8")).split("\n");
  const rows = lines.map((line) =>
    line
      .replace(/^require /, "")
      .trim()
      .split(/\s+/),
  );
  return rows.flatMap(([first, ...rest]) => (first === module ? [rest] : []));
}

/**
 * The files of a downloaded module, verified as Go verifies them. A wrong archive is deleted.
 * @throws CastleError download/checksum-mismatch
 */
export async function readModuleZip(
  file: string,
  { id, hash }: ModuleZip,
): Promise<Readonly<Record<string, Uint8Array>>> {
  const bytes = await readFile(file);
  // The data may be no archive, but a proxy's login page, for example.
  const files = tryCall(() => unzipSync(bytes)) ?? {};
  const lines = Object.entries(files)
    .sort(([one], [other]) => Buffer.compare(Buffer.from(one), Buffer.from(other)))
    .map(([name, content]) => `${sha256(content)}  ${name}\n`);
  const found = `h1:${createHash("sha256").update(lines.join("")).digest("base64")}`;
  if (found === hash) return files;
  await rm(file);
  throw new CastleError("download/checksum-mismatch", {
    message: `${id} has the hash ${found}, expected ${hash}`,
  });
}
