import { readFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { expect, test } from "vitest";
import { castle } from "../../test/fixtures/cli-context.ts";

test("castle --version prints the version of the package", async () => {
  const { version } = JSON.parse(readFileSync(new URL("../../package.json", import.meta.url), "utf8"));
  expect(await castle({ cwd: tmpdir() }, "--version")).toMatchObject({ stdout: `${version}\n`, stderr: "" });
});
