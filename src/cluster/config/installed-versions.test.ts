import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { homeOf } from "../../formats/home/paths.ts";
import { planShiftEdit } from "../node/spec-edit.ts";
import { parseSpec } from "../../spec/parse.ts";
import { writeFileAtomic } from "../../support/write-file.ts";
import { resolveVersions } from "./installed-versions.ts";

const LAB = "castle: fortress\nhypervisor: lab\n";
let folder: string;
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), "castle-versions-"));
});
afterEach(() => rm(folder, { recursive: true }));

async function resolve(release: string, pins = "") {
  const parsed = parseSpec(LAB + pins, "castle.yaml");
  if ("problems" in parsed) throw new Error(JSON.stringify(parsed.problems));
  const found = await resolveVersions(parsed, folder, { name: "Linux", release, root: folder });
  return { ...found, versions: `${found.castle.talos.version} ${found.castle.kubernetes.version}` };
}

test.each([
  ["6.15.0", "", "v1.14.1 v1.37.3", false],
  ["6.12.0", "", "v1.13.9 v1.36.8", true],
  ["6.12.0", "kubernetes: {version: v1.35.12}", "v1.13.9 v1.35.12", true],
  ["6.12.0", "kubernetes: {version: v1.37.3}", "v1.14.1 v1.37.3", false],
  ["6.12.0", "talos: {version: v1.14.1}", "v1.14.1 v1.37.3", false],
])("a new lab on Linux %s with the pins %j gets %s", async (release, pins, expected, hasNotice) => {
  const { versions, versionNotice } = await resolve(release, pins);
  expect([versions, versionNotice !== undefined]).toEqual([expected, hasNotice]);
});

test("an existing lab keeps its versions on a newer kernel", async () => {
  const { terraform, talos } = homeOf(folder, "fortress");
  await writeFileAtomic(join(terraform, "terraform.tfstate"), '"talos-v1.13.9-0123456789ab-nocloud"');
  await writeFileAtomic(join(talos, "cp-1.yaml"), "image: ghcr.io/siderolabs/kubelet:v1.35.12\n");
  expect((await resolve("6.18.0")).versions).toBe("v1.13.9 v1.35.12");
});

test("an edit of the nodes keeps versions that castle.yaml does not pin", async () => {
  const { castle } = await resolve("6.12.0");
  const source = { path: join(folder, "castle.yaml"), text: LAB, file: "castle.yaml" };
  const edit = await planShiftEdit({ castle, home: homeOf(folder, "fortress") }, source, {
    to: "192.168.1.110",
  });
  expect(edit.castle).toMatchObject({ talos: { version: "v1.13.9" }, kubernetes: { version: "v1.36.8" } });
});

test("a cluster without Terraform's state keeps the Talos of its physical machines", async () => {
  const installer = `factory.talos.dev/metal-installer/${"a".repeat(64)}:v1.13.9`;
  await writeFileAtomic(join(homeOf(folder, "fortress").talos, "anvil.yaml"), `image: ${installer}\n`);
  expect((await resolve("6.18.0")).versions).toBe("v1.13.9 v1.36.8");
});
