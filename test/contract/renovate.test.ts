import { mkdir, mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { delimiter, dirname, join } from "node:path";
import { execa } from "execa";
import { afterAll, beforeAll, expect, test } from "vitest";
import { z } from "zod";
import { formatSpec } from "../../src/features/adopt/draft-spec.ts";
import { editVersions } from "../../src/spec/edit/versions-edit.ts";
import { RENOVATE_COMMENTS } from "../../src/spec/renovate.ts";
import { versions } from "../../src/support/versions.ts";
import { castle } from "../fixtures/cli-context.ts";
import { installCondaPackage, installNpmPackage } from "../fixtures/conda.ts";
import { readCodeBlocks } from "../fixtures/manual.ts";
import { serveProxmox } from "../fixtures/stub-proxmox.ts";

const RENOVATE = "44.121.2";
const INSTALL_TIMEOUT_MS = 900_000;
const cwd = await mkdtemp(join(tmpdir(), "castle-renovate-"));
let PATH = "";
let modules = "";

function findBlock(text: string): string {
  const blocks = ["tasks/renovate", "tasks/pull-requests"].flatMap((page) =>
    ["json", "yaml"].flatMap((language) => readCodeBlocks(page, language)),
  );
  return z.string().parse(blocks.find((block) => block.includes(text)));
}

async function write(file: string, text: string): Promise<void> {
  await mkdir(dirname(join(cwd, file)), { recursive: true });
  await writeFile(join(cwd, file), text);
}

/** Without this machine's tokens and Renovate settings. */
function runRenovate(program: string, ...args: readonly string[]) {
  const env = { PATH, HOME: cwd, RENOVATE_BASE_DIR: join(cwd, ".renovate"), LOG_FORMAT: "json" };
  return execa(join(modules, ".bin", program), args, { cwd, env, extendEnv: false });
}

beforeAll(async () => {
  PATH = [await installCondaPackage("nodejs"), process.env["PATH"]].join(delimiter);
  modules = await installNpmPackage("renovate", RENOVATE, PATH);
  await write("renovate.json", findBlock("customManagers"));
}, INSTALL_TIMEOUT_MS);
afterAll(() => rm(cwd, { recursive: true }));

test("Renovate's validator accepts the documented configuration without a migration", async () => {
  const { stdout } = await runRenovate("renovate-config-validator", "--strict");
  expect(stdout).toContain("Config validated successfully");
});

test.each(["versions", "diff"])("actionlint accepts the documented workflow %s", async (name) => {
  const actionlint = join(await installCondaPackage("actionlint"), "actionlint");
  const { stderr } = await execa(actionlint, ["-verbose", "-"], { cwd, input: findBlock(`name: ${name}`) });
  expect(stderr).toMatch(/Found total 0 errors/);
});

const dependency = z.object({ datasource: z.string(), depName: z.string(), currentValue: z.string() });
const extraction = z.object({
  packageFiles: z.object({
    regex: z.array(z.object({ packageFile: z.string(), deps: z.array(dependency) })),
  }),
});

function listDependencies({ talos, kubernetes }: { readonly talos: string; readonly kubernetes: string }) {
  return [
    { datasource: "github-releases", depName: "siderolabs/talos", currentValue: talos },
    { datasource: "docker", depName: "ghcr.io/siderolabs/kubelet", currentValue: kubernetes },
  ];
}

test("Renovate finds both versions in every castle.yaml that castle writes, unless they are commented out", async () => {
  const { endpoint } = await serveProxmox(cwd, { hosts: { pve: {} } });
  const context = { cwd, env: { PROXMOX_VE_API_TOKEN: "castle@pve!castle=s3cret" } };
  const init = async (folder: string, ...flags: readonly string[]) => {
    await castle(context, "init", "-f", `${folder}/castle.yaml`, ...flags);
    return readFile(join(cwd, folder, "castle.yaml"), "utf8");
  };
  const older = { talos: "v1.13.9", kubernetes: "v1.36.8" };
  const proxmox = await init(".", "--proxmox");
  await init("inspected", "--proxmox", "--endpoint", endpoint, "--ca", "tls.pem");
  const lab = await init("lab");
  const files = {
    "pinned-lab": lab.replaceAll(/# (talos:|kubernetes:|version:)/g, "$1"),
    edited: editVersions(proxmox, "castle.yaml", older).text,
    windows: proxmox.replaceAll("\n", "\r\n"),
    adopted: formatSpec({
      castle: "home",
      talos: { version: older.talos, discovery: "off" },
      kubernetes: { version: older.kubernetes },
    }),
    documented: findBlock(RENOVATE_COMMENTS.talos),
    flow: `${RENOVATE_COMMENTS.talos}\ntalos: { version: "${older.talos}" }\n${RENOVATE_COMMENTS.kubernetes}\nkubernetes: {version: ${older.kubernetes}} # mine\n`,
  };
  for (const [folder, text] of Object.entries(files)) await write(`${folder}/castle.yaml`, text);

  const { stdout } = await runRenovate("renovate", "--platform=local", "--dry-run=extract");
  const found = stdout
    .split("\n")
    .flatMap((line) => extraction.safeParse(JSON.parse(line)).data?.packageFiles.regex ?? []);
  expect(Object.fromEntries(found.map(({ packageFile, deps }) => [dirname(packageFile), deps]))).toEqual({
    ".": listDependencies(versions),
    inspected: listDependencies(versions),
    "pinned-lab": listDependencies(versions),
    windows: listDependencies(versions),
    documented: listDependencies(versions),
    edited: listDependencies(older),
    adopted: listDependencies(older),
    flow: listDependencies(older),
  });
});
