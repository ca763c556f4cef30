import { describe, expect, it, vi } from "vitest";
import { fakeCastles } from "../../../test/fixtures/talos/fake-castle.ts";
import { EMPTY_PLAN } from "../../clients/machines/plan.ts";
import type { MachineManager, MachineProvider } from "../../clients/machines/provider.ts";
import { known } from "../../spec/known.ts";
import { listDataDisks } from "./data-disks.ts";
import { deleteMachines, ensureMachines, planMachineChange, planMachines } from "./machines.ts";
import { PowerControl, readPowers } from "./power-control.ts";
import { physicalProvider } from "../../clients/machines/physical.ts";

const createCastle = fakeCastles();
const UNMANAGED = { code: "infra/unmanaged-machine" };

/** The workers' provider only finds machines; the other one manages the control planes. */
async function openMixedCluster() {
  const { run } = await createCastle(() => undefined);
  const finder: MachineProvider = {
    ...physicalProvider,
    location: "the shelf",
    list: async ({ castle }) => castle.nodes.map((node) => ({ ...node, tags: [] })),
    readPower: async () => "unknown",
  };
  const manager = {
    plan: vi.fn<MachineManager["plan"]>(async () => ({ machines: EMPTY_PLAN, faults: [] })),
    apply: vi.fn<MachineManager["apply"]>(async () => EMPTY_PLAN),
    remove: vi.fn<MachineManager["remove"]>(async (_run, _step, nodes = []) => nodes),
    assertReady: vi.fn<MachineManager["assertReady"]>(async () => undefined),
  };
  const proxmox = await run.infrastructure.provider();
  const hypervisor: MachineProvider = {
    ...finder,
    readPower: async () => "running",
    manager: { ...known(proxmox.manager), ...manager },
  };
  const [plane, worker] = [known(run.castle.nodes[0]), known(run.castle.nodes.at(-1))];
  const provider = async (node?: object) =>
    node && "role" in node && node.role === "worker" ? finder : hypervisor;
  return { run: { ...run, infrastructure: { ...run.infrastructure, provider } }, manager, plane, worker };
}

describe("a pool whose provider only finds machines", () => {
  it("is part of up, and the other provider sees only its own nodes", async () => {
    const { run, manager, worker } = await openMixedCluster();
    const running: string[] = [];
    const result = await ensureMachines(run, Promise.resolve(), (nodes) => running.push(...nodes));
    expect(result.detail).toBe("no changes");
    expect(running).toEqual(["fortress-w-1", "fortress-w-2"]);
    expect(manager.apply.mock.calls.map(([{ castle }]) => castle.nodes.map(({ role }) => role))).toEqual([
      Array(3).fill("controlplane"),
    ]);
    expect(await planMachines(run)).toMatchObject({ machines: { clean: true }, faults: [] });
    expect(await planMachineChange(run, worker)).toBeUndefined();
    expect(await listDataDisks(run)).toEqual([]);
  });

  it("refuses to delete or power a machine, while the other provider does", async () => {
    const { run, plane, worker } = await openMixedCluster();
    await expect(deleteMachines(run, "step", [worker])).rejects.toMatchObject(UNMANAGED);
    await expect(new PowerControl(run).on(worker)).rejects.toMatchObject(UNMANAGED);
    expect(await deleteMachines(run, "step", [plane])).toEqual([plane.name]);
    expect([...((await readPowers(run, [plane, worker])) ?? []).values()]).toEqual(["running", "unknown"]);
  });
});
