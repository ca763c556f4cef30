import { expect, it } from "vitest";
import { drainableClusters } from "../../../test/fixtures/drainable-cluster.ts";
import { fakePhysicalWorkers } from "../../../test/fixtures/talos/physical-machine.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { known } from "../../spec/known.ts";
import { checkStartable } from "./start-nodes.ts";
import { planReboot } from "./reboot.ts";

const openEmpty = fakePhysicalWorkers();
const open = drainableClusters();

it("a start names the workers that cannot start, and is refused without the control planes", async () => {
  const { run, machines } = await open();
  const { nodes } = run.castle;
  await expect(checkStartable(run, nodes)).rejects.toThrow("fortress-cp-1 has no machine");

  const provider = await run.infrastructure.provider();
  const locks = new Map([
    ["fortress-worker-1", "backup"],
    ["fortress-worker-2", "suspended"],
  ]);
  provider.list = async () => nodes.map((node) => ({ ...node, tags: [] }));
  known(provider.manager).assertRestartable = async (_query, { name }) => {
    if (locks.has(name))
      throw new CastleError("infra/machine-locked", { message: "", details: { lock: locks.get(name) } });
  };
  expect(await checkStartable(run, nodes)).toEqual([]);
  machines.power = "stopped";
  expect(await checkStartable(run, nodes)).toEqual([
    expect.stringContaining("fortress-worker-1 is locked (backup)"),
  ]);
  locks.set("fortress-cp-1", "backup");
  await expect(checkStartable(run, nodes)).rejects.toMatchObject({ code: "lifecycle/not-started" });
});

it("a node without a configuration is left to castle up", async () => {
  const { run, node } = await openEmpty();
  await expect(planReboot(run, [node.name])).rejects.toMatchObject({
    code: "lifecycle/not-started",
    hint: "castle up",
  });
});
