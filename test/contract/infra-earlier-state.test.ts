import { readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { ProxmoxClient } from "../../src/clients/machines/proxmox/proxmox-client.ts";
import { partOrSkip } from "../fixtures/parts.ts";
import { testCastle, listCommonVolumes } from "./infra-castle.ts";
import { type TestProxmox, startProxmox } from "./infra-hypervisor.ts";

const provider = await partOrSkip("terraform-provider-proxmox");
const castle = testCastle();
const [, earlier] = listCommonVolumes(castle);

/** Earlier versions of castle had images unpacked by Proxmox and stored them as `.raw`. */
describe.skipIf(provider === undefined)("a cluster that an earlier version created", () => {
  let proxmox: TestProxmox;

  beforeEach(async () => {
    proxmox = await startProxmox(provider ?? "");
    for (const host of proxmox.connection.hosts) {
      const url = "https://factory.talos.dev/image/0/v1.11.5/nocloud-amd64.raw";
      const filename = earlier.replace(/^.*\//, "");
      const body = { content: "import", filename, url };
      await proxmox.lab.task("POST", `nodes/${host}/storage/local/download-url`, body);
    }
    await proxmox.terraform(castle).apply();
    await writeEarlierState(proxmox.directory);
  });
  afterEach(() => proxmox.lab.remove());

  const images = async () => {
    const client = new ProxmoxClient(proxmox.connection);
    try {
      return await client.images("pve1", "local");
    } finally {
      await client.close();
    }
  };

  it("stays as it is, gets its next image in the new form, and leaves nothing behind", async () => {
    expect(await images()).toEqual([earlier]);
    expect(await proxmox.terraform(castle).plan()).toMatchObject({ clean: true });
    const newer = { ...castle, talos: { ...castle.talos, version: "v1.11.6" } };
    await proxmox.terraform(newer).apply();
    expect(await images()).toEqual([listCommonVolumes(newer)[0]]);
    expect([...proxmox.lab.driver.machines.values()].map(({ starts }) => starts)).toEqual([1, 1, 1, 1, 1]);
  });

  it("adopts its next image after a kill that has left the old one in the state", async () => {
    const file = join(proxmox.directory, "terraform.tfstate");
    const before = await readFile(file);
    const newer = { ...castle, talos: { ...castle.talos, version: "v1.11.6" } };
    await proxmox.terraform(newer).apply();
    await writeFile(file, before);
    await proxmox.terraform(newer).apply();
    expect(await proxmox.terraform(newer).plan()).toMatchObject({ clean: true });
    expect(await images()).toEqual([listCommonVolumes(newer)[0]]);
  });

  it("returns to an image that a lost state has left on the hosts", async () => {
    await rm(join(proxmox.directory, "terraform.tfstate"));
    await proxmox.terraform({ ...castle, talos: { ...castle.talos, version: "v1.11.6" } }).apply();
    expect(await proxmox.terraform(castle).apply()).toMatchObject({ adopts: { length: 3 }, replaces: [] });
    await proxmox.terraform(castle).destroy();
    expect(await images()).toEqual([]);
  });

  it("is destroyed completely without its state", async () => {
    await rm(proxmox.directory, { recursive: true });
    expect(await proxmox.terraform(castle).destroy()).toHaveLength(5);
    expect(await images()).toEqual([]);
  });
});

/** The images' attributes as version cb11b8c left them in Terraform's state. */
async function writeEarlierState(directory: string): Promise<void> {
  const file = join(directory, "terraform.tfstate");
  const text = await readFile(file, "utf8");
  await writeFile(
    file,
    text
      .replaceAll(/"url": "(.*)\.qcow2"/g, '"url": "$1.raw.gz"')
      .replaceAll('"decompression_algorithm": null', '"decompression_algorithm": "gz"')
      .replaceAll(/"upload_timeout": \d+/g, '"upload_timeout": 600'),
  );
}
