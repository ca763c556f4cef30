import { execa } from "execa";
import { expect, test } from "vitest";
import manifest from "../../package.json" with { type: "json" };
import { ROOT } from "../suite.ts";

const minimum = manifest.engines.node.replace(">=", "");

function runAs(version: string, ...args: readonly string[]) {
  const claim = `Object.defineProperty(process.versions, "node", { value: "${version}" })`;
  return execa(process.execPath, [`--import=data:text/javascript,${claim}`, ...args], {
    cwd: ROOT,
    reject: false,
  });
}

test.each([
  ["18.20.5", "bin/castle.js"],
  ["20.18.3", "bin/castle.js"],
  ["8.19.0", "bin/castle.js"],
  ["18.20.5", "scripts/bundle.js"],
])("on Node.js %s, %s names the version that castle needs", async (version, file) => {
  const { exitCode, stdout, stderr } = await runAs(version, file, "--version");
  expect({ exitCode, stdout }).toEqual({ exitCode: 1, stdout: "" });
  expect(stderr).toMatch(
    new RegExp(`^✗ castle needs Node.js ${minimum} or later, but .* is ${version} .*\n  → `),
  );
});

test.each([`${minimum}.0`, "22.0.0", "100.0.0"])("castle runs on Node.js %s", async (version) => {
  expect(await runAs(version, "bin/castle.js", "version")).toMatchObject({ exitCode: 0, stderr: "" });
});
