import { afterAll, beforeAll, expect, it } from "vitest";
import type { CastleRun } from "../../src/cluster/infrastructure/castle-run.ts";
import { assertMachinesListed } from "../../src/cluster/infrastructure/ledger/unlisted-machines.ts";
import { selectProviders } from "../../src/clients/machines/providers.ts";
import { locateTerraform } from "../../src/clients/machines/terraform-program.ts";
import { parseOrThrow } from "../../src/spec/edit/spec-edit.ts";
import { down } from "../../src/features/reset/down.ts";
import { ensureMachines, listMachines, planMachines } from "../../src/cluster/infrastructure/machines.ts";
import { part } from "../fixtures/parts.ts";
import { fakeCastles } from "../fixtures/talos/fake-castle.ts";
import { testCastle } from "./infra-castle.ts";
import { type TestProxmox, startProxmox } from "./infra-hypervisor.ts";

const createCastle = fakeCastles();
let proxmox: TestProxmox;

beforeAll(async () => {
  proxmox = await startProxmox(await part("terraform-provider-proxmox"));
});
afterAll(() => proxmox.lab.remove());

/** @param physical the nodes that are physical machines */
async function open(...physical: readonly string[]): Promise<CastleRun> {
  const overrides = Object.fromEntries(physical.map((name) => [name, { metal: { disk: "/dev/nvme0n1" } }]));
  const spec = `castle: fortress
hypervisor: lab
nodes: { controlPlanes: { names: [keep] }, workers: { names: [oak, anvil] }, overrides: ${JSON.stringify(overrides)} }`;
  const castle = testCastle({ nodes: parseOrThrow(spec, "castle.yaml").castle.nodes });
  const { run } = await createCastle(() => undefined, {
    ...castle,
    talos: { ...castle.talos, discovery: "off" },
  });
  return {
    ...run,
    infrastructure: {
      ...run.infrastructure,
      provider: selectProviders(proxmox.connection),
      occupant: async () => undefined,
    },
    home: { ...run.home, terraform: proxmox.directory },
    programs: { ...run.programs, terraform: await locateTerraform(), terraformConfig: proxmox.cliConfig },
  };
}

it("creates only the virtual machines of a pool that has a physical one", async () => {
  const run = await open("anvil");
  const running = new Set<string>();
  await ensureMachines(run, Promise.resolve(), (names) => names.forEach((name) => running.add(name)));
  expect(running).toEqual(new Set(["keep", "oak", "anvil"]));
  expect((await listMachines(run)).map(({ name }) => name).toSorted()).toEqual(["keep", "oak"]);
  expect(await planMachines(run)).toMatchObject({ machines: { clean: true }, faults: [] });
});

it("refuses to forget virtual machines that castle.yaml turns into physical ones, even the last", async () => {
  await expect(assertMachinesListed(await open("keep", "oak", "anvil"))).rejects.toThrow(
    "and would be a physical machine",
  );
});

it("deletes the virtual machines with down, also if castle.yaml has only physical ones left", async () => {
  const run = await open("keep", "oak", "anvil");
  expect((await down(run, {}, { keepsVolumes: true })).toSorted()).toEqual(["keep", "oak"]);
  expect(await planMachines(run)).toMatchObject({ machines: { clean: true }, faults: [] });
});
