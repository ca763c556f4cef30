import { readdirSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { execa } from "execa";
import { expect, it } from "vitest";

const ROOT = fileURLToPath(new URL("../..", import.meta.url));
const goTests = readdirSync(join(ROOT, "parts"), { encoding: "utf8", recursive: true }).filter((file) =>
  file.endsWith("_test.go"),
);

it.each([...new Set(goTests.map(dirname))])("the Go tests of parts/%s pass", async (folder) => {
  const env = { CGO_ENABLED: "0", GOFLAGS: "-mod=readonly", GOTOOLCHAIN: "local", GOWORK: "off" };
  const { stdout } = await execa("go", ["test", "-v", "-count=1", "."], {
    cwd: join(ROOT, "parts", folder),
    env,
  });
  expect(stdout).toContain("--- PASS");
});

it("castle's protocol definitions match those of the pinned Talos, COSI and etcd", async () => {
  const { stdout } = await execa(process.execPath, ["scripts/check-protos.js"], { cwd: ROOT });
  expect(stdout).toMatch(/^[1-9]\d+ fields, values and calls compared, 0 differ$/);
});
