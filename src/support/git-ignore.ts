import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { ignoreMissingFile } from "./errors/failure.ts";
import { writeFileAtomic } from "./write-file.ts";

/** Adds the patterns that the folder's .gitignore lacks, and keeps its other lines. */
export async function ignoreInGit(folder: string, patterns: readonly string[] = ["*"]): Promise<void> {
  const path = join(folder, ".gitignore");
  const text = (await readFile(path, "utf8").catch(ignoreMissingFile)) ?? "";
  const present = new Set(text.split(/\r?\n/));
  const added = patterns.filter((pattern) => !present.has(pattern));
  if (added.length === 0) return;
  await writeFileAtomic(path, `${text.replace(/(?<=[^\n])$/, "\n")}${added.join("\n")}\n`);
}
