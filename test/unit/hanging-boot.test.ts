import { expect, it } from "vitest";
import type { CastleRun } from "../../src/cluster/infrastructure/castle-run.ts";
import { withBootWatchdog } from "../../src/cluster/infrastructure/boot-watchdog.ts";
import { withClusterAccess } from "../../src/cluster/infrastructure/cluster-access.ts";
import { PhysicalInstaller } from "../../src/cluster/infrastructure/physical/installer.ts";
import { waitUntilWiped } from "../../src/cluster/node/wipe-node.ts";
import { configureNode } from "../../src/cluster/up/configure-node.ts";
import { JoinQueue } from "../../src/cluster/up/join-queue.ts";
import { physicalProvider } from "../../src/clients/machines/physical.ts";
import type { PowerSwitch } from "../../src/clients/machines/provider.ts";
import { Secret } from "../../src/support/secret.ts";
import { useManualClock } from "../fixtures/manual-clock.ts";
import { fakePhysicalWorkers } from "../fixtures/talos/physical-machine.ts";

const open = fakePhysicalWorkers();

/** @param probes one for every 50 seconds: + if the address answers, - if not. A power cycle is recorded as ! */
async function openHanging(probes: string) {
  const { run: original, node: physical, machine } = await open();
  const { metal: _, ...node } = physical;
  await machine.enter("off");
  const advance = useManualClock();
  const left = probes.split("");
  const seen: string[] = [];
  const power: PowerSwitch = {
    off: async () => seen.push("!") === 0,
    on: () => machine.enter("maintenance"),
    listMaintenance: async () => [],
    assertAccess: async () => undefined,
    setMaintenance: async () => undefined,
  };
  const occupant = async () => {
    const probe = left.shift();
    if (probe === undefined) return undefined;
    advance(50_000);
    seen.push(probe);
    return probe === "+" ? "a host" : undefined;
  };
  const provider = async () => ({ ...physicalProvider, power });
  const run: CastleRun = {
    ...original,
    timeout: 600_000,
    infrastructure: { ...original.infrastructure, occupant, provider },
  };
  return { run, node, read: () => seen.join("") };
}

it.each([
  ["a new machine is power-cycled twice", "created", "+++!+++!"],
  ["a slow boot is left alone", "created", "------++"],
  ["a long wipe is left alone, also if a probe is lost", "wiped", "++++-++++"],
  ["a wiped machine is power-cycled after its reboot", "wiped", "++++--+++!+"],
] as const)("%s", async (_, origin, expected) => {
  const { run, node, read } = await openHanging(expected.replaceAll("!", ""));
  await withBootWatchdog(
    { run, node, readOrigin: () => origin, isUnreachable: () => true, interval: 0 },
    async () => {
      await expect.poll(read, { timeout: 20_000 }).toBe(expected);
    },
  );
  expect(read()).toBe(expected);
});

it("a reset gets past a machine that hangs", async () => {
  const { run, node, read } = await openHanging("--+++");
  await withClusterAccess(run, (access) => waitUntilWiped({ ...access, run }, node));
  expect(read()).toBe("--+++!");
});

it.each([
  [true, "found new", "+++!"],
  [false, "interrupted", ""],
])("castle up power-cycles a machine only if it has created it: %s", async (isCreated, outcome, probes) => {
  const { run: original, node, read } = await openHanging("+++");
  const ended = new AbortController();
  const run = { ...original, signal: ended.signal };
  let asked = 0;
  const configured = withClusterAccess(run, ({ clients }) =>
    configureNode(
      {
        run,
        clients,
        joinQueue: new JoinQueue(run, clients),
        installer: new PhysicalInstaller(run),
        isCreated: () => {
          if (!isCreated && ++asked > 3) ended.abort();
          return isCreated;
        },
        prepareEmpty: () => Promise.reject(new Error("found new")),
      },
      node,
      new Secret(""),
    ),
  );
  await expect(configured).rejects.toThrow(outcome);
  expect(read()).toBe(probes);
});
