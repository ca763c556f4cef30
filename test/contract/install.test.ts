import { existsSync } from "node:fs";
import { mkdir, mkdtemp, readdir, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { execa } from "execa";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import manifest from "../../package.json" with { type: "json" };
import { CLIENT_ID, CLIENT_SECRET } from "../../src/cluster/secrets/secret-store.ts";
import { serveInfisical } from "../../src/lab/infisical/server.ts";
import { installNpmPackage } from "../fixtures/conda.ts";
import {
  commitCheckout,
  copyCheckout,
  installGlobally,
  packCheckout,
} from "../fixtures/installed-package.ts";

const folder = await mkdtemp(join(tmpdir(), "castle-install-"));
const checkout = join(folder, "checkout");
let [url, archive, version] = ["", "", ""];

const git = async (...args: string[]) => (await execa("git", args, { cwd: checkout })).stdout;
const release = () => execa("node", ["scripts/release-branch.js", archive], { cwd: checkout });

beforeAll(async () => {
  await copyCheckout(checkout);
  url = await commitCheckout(checkout);
  version = `${manifest.version}+${(await git("rev-parse", "HEAD")).slice(0, 8)}`;
  archive = await packCheckout(checkout);
  await git("config", "user.name", "test");
  await git("config", "user.email", "test@example.org");
  await release();
});
afterAll(() => rm(folder, { recursive: true }));

// npm 10 comes with Node.js 20 and 22. Each row is an update of the one before it with the same npm.
test.each([
  ["10.9.4", "a commit's Git URL", () => url],
  ["10.9.4", "the packed file", () => archive],
  ["10.9.4", "the branch release", () => `${url}#release`],
  ["11.19.1", "the branch release", () => `${url}#release`],
  ["11.19.1", "a commit's Git URL", () => url],
  ["11.19.1", "the packed file", () => archive],
])("npm %s installs one package from %s", async (npm, _, source) => {
  const prefix = join(folder, npm);
  await mkdir(prefix, { recursive: true });
  await installGlobally(prefix, source(), join(await installNpmPackage("npm", npm), ".bin/npm"));
  expect((await execa(join(prefix, "bin/castle"), ["--version"])).stdout).toBe(version);
  expect(await readdir(join(prefix, "lib/node_modules"))).toEqual([manifest.name]);
  expect(existsSync(join(prefix, "lib/node_modules", manifest.name, "node_modules"))).toBe(false);
});

test("a second release of the same files adds no commit, and leaves the checkout as it is", async () => {
  await release();
  expect(await git("rev-list", "--count", "release")).toBe("1");
  expect(await git("status", "--porcelain", "--untracked-files=no")).toBe("");
});

test("the installed package stores a secret in Infisical", async () => {
  const cwd = join(folder, "infisical");
  const castle = join(cwd, "bin/castle");
  await mkdir(cwd);
  await installGlobally(cwd, archive);
  const server = await serveInfisical({ folder: join(cwd, "server"), port: 0 });
  onTestFinished(() => server.close());
  await writeFile(
    join(cwd, "castle.yaml"),
    `castle: home\nhypervisor: lab\nsecrets: { infisical: { project: ${server.project}, environment: prod, url: "${server.url}" } }\n`,
  );
  const env = { HOME: cwd, [CLIENT_ID]: server.clientId, [CLIENT_SECRET]: server.clientSecret };
  await execa(castle, ["secrets", "set", "SMTP_PASSWORD"], { cwd, env, input: "a password" });
  expect((await execa(castle, ["secrets", "list"], { cwd, env })).stdout).toContain("SMTP_PASSWORD");
});
