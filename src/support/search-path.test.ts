import { chmod, mkdir, mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { runUnprivileged } from "../../test/fixtures/unprivileged.ts";
import { runProgram } from "./program.ts";
import { dropUnsearchableFolders } from "./search-path.ts";

const folder = await mkdtemp(join(tmpdir(), "castle-path-"));
const [closed, file] = [join(folder, "closed"), join(folder, "file")];
await chmod(folder, 0o755);
await mkdir(closed, { mode: 0 });
await writeFile(file, "");
afterAll(() => chmod(closed, 0o700).then(() => rm(folder, { recursive: true })));

test.each([`${closed}:/usr/bin`, `/usr/bin:${closed}/bin`, `/usr/bin:${file}`, closed])(
  "a program is missing, not an error, with PATH=%s",
  (PATH) =>
    runUnprivileged(async () => {
      const env = { PATH };
      const start = () => runProgram("castle-no-such-program", [], { env, timeout: 60_000 });
      await expect(start()).rejects.toThrow(/EACCES|ENOTDIR/);
      dropUnsearchableFolders(env);
      expect(await start()).toBeUndefined();
      expect(env.PATH).not.toBe("");
    }),
);

test("other entries stay in their order", () => {
  const env = { PATH: `${folder}/later:/usr/bin::.:${folder}` };
  const { PATH } = env;
  dropUnsearchableFolders(env);
  expect(env).toEqual({ PATH });
});
