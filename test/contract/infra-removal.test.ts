import { rm } from "node:fs/promises";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { partOrSkip } from "../fixtures/parts.ts";
import { testCastle } from "./infra-castle.ts";
import { type TestProxmox, startProxmox } from "./infra-hypervisor.ts";

const provider = await partOrSkip("terraform-provider-proxmox");
const castle = testCastle();

/** The real terraform and the real provider, as `castle replace` and `castle scale` drive them. */
describe.skipIf(provider === undefined)("removal of single machines", () => {
  let proxmox: TestProxmox;

  beforeEach(async () => {
    proxmox = await startProxmox(provider ?? "");
    await proxmox.terraform(castle).apply();
  });
  afterEach(() => proxmox.lab.remove());

  it("also removes control planes, and changes no other machine, even after the state is lost", async () => {
    expect(await proxmox.terraform(castle).remove(["fortress-cp-2"])).toEqual(["fortress-cp-2"]);
    await rm(proxmox.directory, { recursive: true });
    expect(await proxmox.terraform(castle).remove(["fortress-worker-1"])).toEqual(["fortress-worker-1"]);
    expect(await proxmox.terraform(castle).remove(["fortress-cp-2", "fortress-worker-1"])).toEqual([]);
    expect([...proxmox.lab.driver.machines.keys()].toSorted((one, other) => one - other)).toEqual([
      8101, 8103, 8105,
    ]);
    expect([...proxmox.lab.driver.machines.values()].map(({ starts }) => starts)).toEqual([1, 1, 1]);
    const plan = await proxmox.terraform(castle).plan();
    expect(plan.creates.map(({ title }) => title)).toEqual([
      "machine fortress-cp-2",
      "machine fortress-worker-1",
    ]);
  });
});
