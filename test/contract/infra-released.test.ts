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
import { editMachine, type Rack, readOptions, startRack } from "./infra-hypervisor.ts";

const castle = testCastle({ nodes: testCastle().nodes.slice(0, 3) });
const first = getNode({ castle }, "fortress-cp-1");
let rack: Rack;

beforeEach(async () => {
  rack = await startRack(await part("terraform-provider-proxmox"));
});
afterEach(() => rack.lab.remove());

/** The code with which a release drove Terraform, from this repository's history. */
async function loadRelease(commit: string): Promise<(castle: Castle) => Terraform> {
  const folder = join(rack.lab.folder, commit);
  await mkdir(folder);
  await run("git", ["archive", "-o", join(folder, "src.tar"), commit, "src", "package.json"], { cwd: ROOT });
  await run("tar", ["-xf", "src.tar"], { cwd: folder });
  await symlink(join(ROOT, "node_modules"), join(folder, "node_modules"));
  const released = await import(join(folder, "src/infra/terraform.ts"));
  const { Secret } = await import(join(folder, "src/support/secret.ts"));
  const connection = { ...rack.connection, token: new Secret(rack.lab.token) };
  const options = { ...rack, connection, program: await locateTerraform(), report: () => undefined };
  return (wanted) => new released.Terraform({ ...options, castle: wanted });
}

it.each(["cb11b8c", "d1d6586"])("plans no change for the machines and the state of %s", async (commit) => {
  // Proxmox refuses the packed download of cb11b8c, which adopts an image that is already there.
  for (const host of commit === "cb11b8c" ? rack.connection.hosts : []) {
    await rack.lab.task("POST", `nodes/${host}/storage/local/download-url`, {
      content: "import",
      filename: listCommonVolumes(castle)[1].replace(/^.*\//, ""),
      url: "https://factory.talos.dev/image/0/v1.11.5/nocloud-amd64.raw",
    });
  }
  await (await loadRelease(commit))(castle).apply();
  expect(await rack.terraform(castle).plan()).toMatchObject({ clean: true, foreignDevices: [] });
  expect(await rack.terraform(castle).destroy()).toHaveLength(3);
});

it("keeps the power and the devices that the provider takes away when it updates machines", async () => {
  const released = await loadRelease("d1d6586");
  await released(castle).apply();
  const powerCuts = vi.spyOn(rack.lab.driver, "powerOff");
  const devices = { serial0: "socket", net1: "virtio,bridge=vmbr0", scsi1: "local-lvm:1" };
  for (const node of castle.nodes) await editMachine(rack, node, devices);
  const applyWithoutState = async (terraform: Terraform) => {
    await rm(join(rack.directory, "terraform.tfstate"));
    const { updates } = await terraform.apply();
    const options = await readOptions(rack, first);
    return {
      announced: updates.some(({ restarts }) => restarts),
      powerCuts: powerCuts.mock.calls.length,
      lost: Object.keys(devices).filter((key) => !(key in options)),
    };
  };
  expect(await applyWithoutState(rack.terraform(castle))).toEqual({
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
