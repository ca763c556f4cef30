import { existsSync } from "node:fs";
import { readFile, rm, writeFile } from "node:fs/promises";
import { delimiter, join } from "node:path";
import { execa } from "execa";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { versions } from "../../src/support/versions.ts";
import { CastleCommand, EVENTUALLY } from "../e2e/castle-command.ts";
import { installCondaPackage } from "../fixtures/conda.ts";
import { SYSTEM_PATH } from "../fixtures/fault-folder.ts";
import { copyCheckout } from "../fixtures/installed-package.ts";
import { mirrorDebian, mirrorParts } from "../fixtures/mirrored-parts.ts";
import { partsStore } from "../fixtures/parts.ts";
import { UpstreamMirror } from "../fixtures/upstream-mirror.ts";

const NAME = "t-first";

let mirror: UpstreamMirror;
beforeAll(async () => {
  mirror = await UpstreamMirror.start();
  await mirrorParts(mirror, [
    "terraform-provider-proxmox",
    ...partsStore.defaultParts(["machines", "platform", "castle-metrics"]),
  ]);
  await mirrorDebian(mirror);
  const tofu = await readFile(join(await installCondaPackage("opentofu"), "tofu"));
  await mirror.addProgram("tofu", versions.openTofu, tofu);
});
afterAll(() => mirror.close());

test("the first npm start needs neither Go nor Terraform, and ends with the blog online", async () => {
  const installed = SYSTEM_PATH.split(delimiter).flatMap((bin) => [join(bin, "go"), join(bin, "terraform")]);
  expect(installed.filter((path) => existsSync(path))).toEqual([]);
  const lab = await CastleCommand.prepare(NAME);
  const checkout = join(lab.folder, "checkout");
  await copyCheckout(checkout);
  const spec = join(checkout, "examples/lab/castle.yaml");
  const text = await readFile(spec, "utf8");
  await writeFile(spec, text.replace("hypervisor: lab", `hypervisor: { lab: { name: ${NAME} } }`));
  const env = {
    HOME: lab.folder,
    PATH: SYSTEM_PATH,
    CASTLE_LAB_UPSTREAMS: "*=deny",
    CASTLE_LABS: lab.labs.states,
    CASTLE_MIRROR: mirror.url,
    HTTPS_PROXY: mirror.url,
  };
  const node = (...args: string[]) =>
    execa(process.execPath, args, { cwd: checkout, env, extendEnv: false, all: true });
  const castle = (...args: string[]) => node("bin/castle.js", ...args, "-f", spec);
  await node("scripts/bundle.js");
  onTestFinished(async () => {
    await castle("lab", "down", "--yes");
    await rm(lab.folder, { recursive: true });
  });

  const start = performance.now();
  const { all } = await node("scripts/start.js");
  console.log(`${all}\nFirst start: ${Math.round((performance.now() - start) / 1000)} s (aim: 300 s)`);

  const [url = ""] = /http:\/\/blog\.localhost:\d+\//.exec(all) ?? [];
  expect((await execa`curl --silent --fail ${url}posts/`).stdout).toContain("/posts/");
  expect(all).toContain("vip-warden is not installed");
  // Flux applies the commit of the publication to the other components afterwards.
  await expect.poll(() => castle("health"), EVENTUALLY).toMatchObject({ exitCode: 0 });
  expect(mirror.requests.filter(({ path }) => !mirror.files.has(path))).toEqual([]);
  expect(mirror.tunnels).toEqual([]);
  await castle("down", "--yes");
  await castle("lab", "down", "--yes");
  expect(await lab.findLeftovers()).toEqual([]);
});
