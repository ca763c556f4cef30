import { readFile } from "node:fs/promises";

/** Reads a state file. A missing or invalid file counts as empty, so ports may change, but the lab still starts. */
export async function readJsonOrEmpty(file: string): Promise<unknown> {
  try {
    return JSON.parse(await readFile(file, "utf8"));
  } catch {
    return {};
  }
}
