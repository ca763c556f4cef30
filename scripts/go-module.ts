import { execFileSync } from "node:child_process";
import { z } from "zod";

/**
 * @param id MODULE@VERSION
 * @returns the module's folder in Go's cache
 */
export function downloadModule(id: string): string {
  const output = execFileSync("go", ["mod", "download", "-json", id], {
    encoding: "utf8",
    stdio: ["ignore", "pipe", "inherit"],
  });
  return z.object({ Dir: z.string() }).parse(JSON.parse(output)).Dir;
}
