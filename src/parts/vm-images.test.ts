import { mkdtemp, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { partsStore } from "../../test/fixtures/parts.ts";
import { parseCastle } from "../../test/fixtures/proxmox-spec.ts";
import { UpstreamMirror } from "../../test/fixtures/upstream-mirror.ts";
import { schematicId } from "../clients/talos/schematic.ts";
import { applyPlan } from "./builder.ts";
import { partsCatalogue } from "./catalogue.ts";
import { Downloader } from "./downloader.ts";
import { planParts } from "./plan.ts";
import { PartsStore } from "./store.ts";
import { listVmImageParts, resolveVmImages } from "./vm-images.ts";

const FACTORY = "/factory.talos.dev";

async function open(talos: string) {
  const castle = parseCastle(`castle: home\nhypervisor: { lab: { driver: qemu } }\ntalos: { ${talos} }`);
  const [root, mirror] = [await mkdtemp(join(tmpdir(), "castle-vm-")), await UpstreamMirror.start()];
  onTestFinished(async () => {
    mirror.close();
    await rm(root, { recursive: true });
  });
  const catalogue = [...partsCatalogue, ...listVmImageParts(castle)];
  const store = new PartsStore({ root, catalogue, modules: partsStore.modules, architecture: "amd64" });
  const options = {
    env: { CASTLE_MIRROR: mirror.url },
    signal: new AbortController().signal,
    report: () => {},
  };
  const plan = () =>
    planParts(store, store.defaultParts(["vms"]), { downloader: new Downloader(store, options) });
  return { castle, mirror, store, options, plan };
}

test("the factory's image is downloaded after its schematic is registered, and nothing is compiled", async () => {
  const { castle, mirror, store, options, plan } = await open("version: v1.14.1, kernelArgs: [quiet]");
  const id = schematicId([], ["quiet"]);
  mirror.files
    .set(`${FACTORY}/versions`, Buffer.from("[]"))
    .set(`${FACTORY}/schematics`, Buffer.from(JSON.stringify({ id })))
    .set(`${FACTORY}/image/${id}/v1.14.1/nocloud-amd64.qcow2`, Buffer.from("official"));
  const planned = await plan();
  expect(planned.builds).toEqual([]);
  await applyPlan(store, planned, options);
  expect(mirror.requests).toContainEqual({ method: "POST", path: `${FACTORY}/schematics` });
  const { disks, installers } = await resolveVmImages(store, castle);
  expect(await Promise.all(disks.map(({ file }) => readFile(file, "utf8")))).toEqual(["official"]);
  expect(installers).toEqual([]);
});

test("without the factory, the image is built", async () => {
  const { builds } = await (await open("version: v1.14.1")).plan();
  expect(builds.map(({ name }) => name).slice(-2)).toEqual([
    "vm-imager",
    expect.stringMatching(/^vm-image-/),
  ]);
});

test.each(["extensions: [siderolabs/iscsi-tools]", "version: v1.14.0", "version: v1.12.6"])(
  "an image with %s is reported as unavailable without the factory",
  async (talos) => {
    const { builds, unavailable } = await (await open(talos)).plan();
    expect(builds).toEqual([]);
    expect([...unavailable.keys()]).toEqual([expect.stringMatching(/^vm-image-/)]);
  },
);
