import { mkdir, rm, symlink } from "node:fs/promises";
import { join } from "node:path";
import { afterEach, beforeEach, expect, it, vi } from "vitest";
import { locateTerraform } from "../../src/clients/machines/terraform-program.ts";
import type { Terraform } from "../../src/clients/machines/proxmox/terraform.ts";
import { getNode } from "../../src/features/nodes/replace.ts";
import type { Castle } from "../../src/spec/castle.ts";
import { run } from "../../src/support/run.ts";
import { part } from "../fixtures/parts.ts";
import { ROOT } from "../suite.ts";
import { testCastle, listCommonVolumes } from "./infra-castle.ts";
import { editMachine, type TestProxmox, readOptions, startProxmox } from "./infra-hypervisor.ts";

const castle = testCastle({ nodes: testCastle().nodes.slice(0, 3) });
const first = getNode({ castle }, "fortress-cp-1");
let proxmox: TestProxmox;

beforeEach(async () => {
  proxmox = await startProxmox(await part("terraform-provider-proxmox"));
});
afterEach(() => proxmox.lab.remove());

/** The code with which a release drove Terraform, from this repository's history. */
async function loadRelease(commit: string): Promise<(castle: Castle) => Terraform> {
  const folder = join(proxmox.lab.folder, commit);
  await mkdir(folder);
  await run("git", ["archive", "-o", join(folder, "src.tar"), commit, "src", "package.json"], { cwd: ROOT });
  await run("tar", ["-xf", "src.tar"], { cwd: folder });
  await symlink(join(ROOT, "node_modules"), join(folder, "node_modules"));
  const released = await import(join(folder, "src/infra/terraform.ts"));
  const { Secret } = await import(join(folder, "src/support/secret.ts"));
  const connection = { ...proxmox.connection, token: new Secret(proxmox.lab.token) };
  const options = { ...proxmox, connection, program: await locateTerraform(), report: () => undefined };
  return (wanted) => new released.Terraform({ ...options, castle: wanted });
}

it.each(["cb11b8c", "d1d6586"])("plans no change for the machines and the state of %s", async (commit) => {
  // Proxmox refuses the packed download of cb11b8c, which adopts an image that is already there.
  for (const host of commit === "cb11b8c" ? proxmox.connection.hosts : []) {
    await proxmox.lab.task("POST", `nodes/${host}/storage/local/download-url`, {
      content: "import",
      filename: listCommonVolumes(castle)[1].replace(/^.*\//, ""),
      url: "https://factory.talos.dev/image/0/v1.11.5/nocloud-amd64.raw",
    });
  }
  await (await loadRelease(commit))(castle).apply();
  expect(await proxmox.terraform(castle).plan()).toMatchObject({ clean: true, foreignDevices: [] });
  expect(await proxmox.terraform(castle).destroy()).toHaveLength(3);
});

it("keeps the power and the devices that the provider takes away when it updates machines", async () => {
  const released = await loadRelease("d1d6586");
  await released(castle).apply();
  const powerCuts = vi.spyOn(proxmox.lab.driver, "powerOff");
  const devices = { serial0: "socket", net1: "virtio,bridge=vmbr0", scsi1: "local-lvm:1" };
  for (const node of castle.nodes) await editMachine(proxmox, node, devices);
  const applyWithoutState = async (terraform: Terraform) => {
    await rm(join(proxmox.directory, "terraform.tfstate"));
    const { updates } = await terraform.apply();
    const options = await readOptions(proxmox, first);
    return {
      announced: updates.some(({ restarts }) => restarts),
      powerCuts: powerCuts.mock.calls.length,
      lost: Object.keys(devices).filter((key) => !(key in options)),
    };
  };
  expect(await applyWithoutState(proxmox.terraform(castle))).toEqual({
    announced: false,
    powerCuts: 0,
    lost: [],
  });
  expect(await applyWithoutState(released(castle))).toEqual({
    announced: false,
    powerCuts: 3,
    lost: Object.keys(devices),
  });
});
