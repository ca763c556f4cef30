import { existsSync, readdirSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import picomatch from "picomatch";
import type { Suite } from "./suite.ts";
import { suites, unitSuite } from "./suites.ts";

export const ROOT = fileURLToPath(new URL("..", import.meta.url));

const allTests = ["src", "bench", "test"]
  .flatMap((folder) =>
    readdirSync(join(ROOT, folder), { encoding: "utf8", recursive: true }).map((file) => join(folder, file)),
  )
  .filter((file) => file.endsWith(".test.ts"))
  .toSorted();

/** All paths here are from the repository's root. */
export function listTests({ tests }: Suite): readonly string[] {
  const matches = picomatch(tests.map((glob) => `${glob}.test.ts`));
  return allTests.filter((file) => matches(file));
}

/** The suites that cover one of these files, or use it as a test or fixture. */
export function selectSuites(changed: readonly string[]): readonly Suite[] {
  const unitTests = new Set(listTests(unitSuite));
  return suites.filter((suite) => {
    const isCovered = picomatch([...suite.covers], { dot: true });
    const used = addFixtures(listTests(suite));
    // A unit test is stored beside the code that a suite covers, but does not change it.
    return changed.some((file) => used.has(file) || (isCovered(file) && !unitTests.has(file)));
  });
}

/** These files, and all under `test/` that they import or name by a relative path, directly or not. */
function addFixtures(tests: readonly string[]): ReadonlySet<string> {
  const files = new Set(tests);
  for (const file of files) {
    for (const [, path = ""] of readFileSync(join(ROOT, file), "utf8").matchAll(
      /"([\w./-]+\.(?:ts|js|go|jsonl?))"/g,
    )) {
      const named = join(dirname(file), path);
      if (named.startsWith("test/") && existsSync(join(ROOT, named))) files.add(named);
    }
  }
  return files;
}
