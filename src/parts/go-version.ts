import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { ignoreFailure } from "../support/errors/failure.ts";
import { run } from "../support/run.ts";
import { isOlder } from "../support/version.ts";
import type { ToolRequirement } from "./tool-requirements.ts";

/** The newest Go that one of these files with pins requires in its `go` line, as 1.26.0. */
export async function requiredGoVersion(modules: string, files: Iterable<string>): Promise<string> {
  let wanted = "1.0.0";
  for (const file of files) {
    const text = await readFile(join(modules, file), "utf8");
    const version = /^go (\d+\.\d+(?:\.\d+)?)/m.exec(text)?.[1];
    if (version !== undefined && isOlder(wanted, version)) wanted = version;
  }
  return wanted;
}

/** Requires this Go version or newer. Builds use the installed toolchain, so Go does not download a newer one. */
export function goRequirement(wanted: string): ToolRequirement {
  return {
    name: `go ${wanted} or newer`,
    package: undefined,
    check: async () => {
      const result = await run("go", ["env", "GOVERSION"], { env: { GOTOOLCHAIN: "local" } }).catch(
        ignoreFailure,
      );
      if (result === undefined) return false;
      return !isOlder(result.stdout, wanted) || result.stdout;
    },
    hint: `install Go ${wanted} or newer from go.dev/dl`,
  };
}
