import { mkdir, mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it } from "vitest";
import { cleanSourceMaps } from "./hugo.ts";

it("build folder paths are removed from source maps, and everything else is kept", async () => {
  const output = await mkdtemp(join(tmpdir(), "castle-maps-"));
  try {
    await mkdir(join(output, "css"));
    const tree = "/dev/shm/x/work-1/tree";
    const earlier = "/tmp/my tmp/castle-release-402-77-ab/work/tree";
    const maps = {
      "css/now.css.map": [
        `{"sourceRoot": "${tree}","sources":["file://${tree}/a.scss"]}`,
        '{"sourceRoot": ".","sources":["./a.scss"]}',
      ],
      "css/kept.css.map": [
        `{"sourceRoot": "${earlier}","sources":["a.scss"]}`,
        '{"sourceRoot": ".","sources":["a.scss"]}',
      ],
      "css/theirs.js.map": [
        '{"sourceRoot":"/source/","names":["tree"]}',
        '{"sourceRoot":"/source/","names":["tree"]}',
      ],
    } as const;
    for (const [path, [before]] of Object.entries(maps)) await writeFile(join(output, path), before);
    await cleanSourceMaps(output, tree);
    for (const [path, [, after]] of Object.entries(maps)) {
      expect(await readFile(join(output, path), "utf8")).toBe(after);
    }
  } finally {
    await rm(output, { recursive: true, force: true });
  }
});
