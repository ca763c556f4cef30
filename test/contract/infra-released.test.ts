import { copyFile, mkdir, rm } from "node:fs/promises";
import { join } from "node:path";
import { afterEach, beforeEach, expect, it, vi } from "vitest";
import { getNode } from "../../src/features/nodes/replace.ts";
import { part } from "../fixtures/parts.ts";
import { locateReleased, type ReleaseCommit } from "../fixtures/released-files.ts";
import { testCastle } from "./infra-castle.ts";
import { editMachine, type TestProxmox, readOptions, startProxmox } from "./infra-hypervisor.ts";

const castle = testCastle({ nodes: testCastle().nodes.slice(0, 3) });
const first = getNode({ castle }, "fortress-cp-1");
let proxmox: TestProxmox;

beforeEach(async () => {
  proxmox = await startProxmox(await part("terraform-provider-proxmox"));
});
afterEach(() => proxmox.lab.remove());

/** Gives the hypervisor the machines that a release has created, and Terraform that release's state. */
async function loadRelease(release: ReleaseCommit): Promise<void> {
  const { lab, directory } = proxmox;
  const { port } = new URL(lab.hypervisor.endpoint);
  await lab.close();
  await copyFile(locateReleased(release, "hypervisor.json"), join(lab.folder, "hypervisor.json"));
  for (const { vmid } of castle.nodes) await lab.driver.create(vmid);
  await lab.open(Number(port));
  await lab.hypervisor.resume();
  await mkdir(directory, { recursive: true });
  await copyFile(locateReleased(release, "terraform.tfstate"), join(directory, "terraform.tfstate"));
}

it.each(["cb11b8c", "d1d6586"] as const)(
  "plans no change for the machines and the state of %s",
  async (commit) => {
    await loadRelease(commit);
    expect(await proxmox.terraform(castle).plan()).toMatchObject({ clean: true, foreignDevices: [] });
    expect(await proxmox.terraform(castle).destroy()).toHaveLength(3);
  },
);

it("keeps the power and the devices that the provider takes away when it updates machines", async () => {
  await loadRelease("d1d6586");
  const powerCuts = vi.spyOn(proxmox.lab.driver, "powerOff");
  const devices = { serial0: "socket", net1: "virtio,bridge=vmbr0", scsi1: "local-lvm:1" };
  for (const node of castle.nodes) await editMachine(proxmox, node, devices);
  await rm(join(proxmox.directory, "terraform.tfstate"));
  const { updates } = await proxmox.terraform(castle).apply();
  expect(updates.filter(({ restarts }) => restarts)).toEqual([]);
  expect(powerCuts).not.toHaveBeenCalled();
  expect(Object.keys(await readOptions(proxmox, first))).toEqual(
    expect.arrayContaining(Object.keys(devices)),
  );
});
