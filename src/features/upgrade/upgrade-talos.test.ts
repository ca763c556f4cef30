import { afterEach, expect, it, test } from "vitest";
import type { StubApi } from "../../../test/fixtures/stub-api.ts";
import { fortressOnProxmox as fortress } from "../../../test/fixtures/talos/castle.ts";
import { fakeCastles } from "../../../test/fixtures/talos/fake-castle.ts";
import { UpgradableNodes } from "../../../test/fixtures/talos/upgradable-nodes.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import type { StepEvent } from "../../support/journal/step.ts";
import { API_PORT } from "../../spec/control-planes.ts";
import { getAt, setAt } from "../../spec/config-tree.ts";
import { known } from "../../spec/known.ts";
import { withProcessLock } from "../../support/process-lock.ts";
import { readInstallerImage } from "../../clients/talos/component-images.ts";
import { joinDocuments, splitDocuments } from "../../clients/talos/config-text.ts";
import { buildStoragePatches } from "../../clients/talos/volumes.ts";
import { assertNotPaused, requestPause } from "./pause.ts";
import { createNodeInstaller } from "./talos-installer.ts";
import { explainTalosRefusal } from "./talos-rules.ts";
import { type TalosContext, upgradeTalos } from "./upgrade-talos.ts";

const createCastle = fakeCastles();
const stubs: StubApi[] = [];
afterEach(() => {
  for (const stub of stubs.splice(0)) stub.close();
});

const NAMES = ["fortress-cp-2", "fortress-cp-3", "fortress-cp-1"];

async function open(from: string) {
  const castle = {
    ...fortress,
    nodes: fortress.nodes.filter(({ role }) => role === "controlplane"),
    talos: { ...fortress.talos, version: from },
  };
  const nodes = new UpgradableNodes(castle, "v1.34.4");
  const fake = await createCastle(
    (node) => ({ ...nodes.answersOf(node), ...nodes.newServicesOf(node) }),
    castle,
  );
  const stub = await nodes.openApi();
  stubs.push(stub);
  const reached: string[] = [];
  const { infrastructure, store } = fake.run;
  await store.put({ kubeconfig: stub.kubeconfig });
  const run = {
    ...fake.run,
    infrastructure: {
      ...infrastructure,
      reach: async (address: string, port: number) => {
        if (port !== API_PORT) return infrastructure.reach(address, port);
        reached.push(address);
        return { host: "127.0.0.1", port: stub.port };
      },
    },
  };
  const healthy: number[] = [];
  const context: TalosContext = {
    run,
    clients: fake.clients,
    api: stub.api,
    installer: createNodeInstaller(run, fake.clients),
    renderInstallers: async (talos) =>
      new Map(NAMES.map((name) => [name, `factory.talos.dev/installer/1:${talos}`])),
    powerCycle: async ({ name }) => {
      nodes.calls.push(`${name} power`);
      nodes.hanging.delete(name);
    },
    replaceNode: async ({ name }, talos) => nodes.calls.push(`${name} new machine with ${talos}`),
    syncGuestAgent: () => Promise.reject(new Error("no system has the guest agent")),
    assertHealthy: async () => healthy.push(nodes.calls.length),
  };
  return { nodes, context, reached, healthy };
}

const step = (from: string, to: string) =>
  ({ product: "talos", id: "talos-1.13", from: [from], to, nodes: NAMES }) as const;

test("GRUB gets a successor's inherited arguments from the image, and its configuration is restored", async () => {
  const { nodes, context } = await open("v1.12.6");
  const name = known(NAMES[0]);
  const { configs } = nodes.nodes;
  const read = () => known(splitDocuments(known(configs.get(name)))[0]);
  const install = { disk: "/dev/sda", extraKernelArgs: ["quiet"], grubUseUKICmdline: false };
  configs.set(name, JSON.stringify(setAt(read(), "machine.install", install)));
  const adopted = {
    contract: "v1.12",
    platform: "metal",
    extraKernelArgs: ["quiet"],
    patches: [],
    isSuccessor: true,
  } as const;
  const castle = {
    ...context.run.castle,
    nodes: context.run.castle.nodes.map((node) => ({ ...node, adopted })),
  };
  let seen: unknown;
  nodes.onCalled = () => (seen = getAt(read(), "machine.install"));
  await upgradeTalos(
    { ...context, run: { ...context.run, castle } },
    { ...step("v1.12.6", "v1.13.9"), nodes: [name] },
  );
  expect(seen).toEqual({ disk: "/dev/sda", grubUseUKICmdline: true });
  expect(getAt(read(), "machine.install")).toMatchObject(install);
});

test("nodes with Talos 1.12 are upgraded one at a time, each with a single Upgrade call", async () => {
  const { nodes, context, healthy, reached } = await open("v1.12.6");
  await upgradeTalos(context, step("v1.12.6", "v1.13.9"));
  expect(nodes.calls).toEqual(NAMES.map((name) => `${name} Upgrade v1.13.9`));
  expect(healthy).toEqual([1, 2, 3]);
  expect(new Set(nodes.talos.values())).toEqual(new Set(["v1.13.9"]));
  expect(nodes.cordoned.size).toBe(0);
  expect(readInstallerImage(nodes.nodes.configs.get("fortress-cp-1") ?? "")).toContain(":v1.13.9");
  expect(reached).not.toContain(fortress.network.vip);
});

test("a node with Talos 1.13 is upgraded with an install call followed by a reboot", async () => {
  const { nodes, context } = await open("v1.13.9");
  await upgradeTalos(context, step("v1.13.9", "v1.14.1"));
  expect(nodes.calls).toEqual(NAMES.flatMap((name) => [`${name} install v1.14.1`, `${name} Reboot`]));
});

test.each([
  ["v1.12.6", "v1.13.9", undefined],
  ["v1.13.9", "v1.14.1", { secure: false }],
])("from %s, a data disk is configured like a new one of %s", async (from, to, mount) => {
  const { nodes, context } = await open(from);
  const { castle } = context.run;
  const node = { ...known(castle.nodes[1]), storage: { size: 1 } };
  const render = (version: string) =>
    buildStoragePatches({ ...castle, talos: { ...castle.talos, version } }, node, undefined);
  const read = () => splitDocuments(nodes.nodes.configs.get(node.name) ?? "");
  nodes.nodes.configs.set(node.name, joinDocuments([...read(), ...render(from)]).reveal());
  const run = { ...context.run, castle: { ...castle, nodes: castle.nodes.with(1, node) } };
  await upgradeTalos({ ...context, run }, { ...step(from, to), nodes: [node.name] });
  expect(read().slice(-1)).toEqual(render(to));
  expect(read().at(-1)?.["mount"]).toEqual(mount);
});

test("a node that falls back to its old version fails the upgrade before others are changed", async () => {
  const { nodes, context } = await open("v1.12.6");
  nodes.unbootable.add("fortress-cp-2");
  await expect(upgradeTalos(context, step("v1.12.6", "v1.13.9"))).rejects.toMatchObject({
    code: "lifecycle/upgrade-failed",
    message: expect.stringContaining("fortress-cp-2 restarted with Talos v1.12.6 again"),
  });
  expect(nodes.calls).toEqual(["fortress-cp-2 Upgrade v1.13.9"]);
  expect(nodes.cordoned.size).toBe(0);
});

test("a node that hangs during shutdown is power-cycled through the hypervisor", async () => {
  const { nodes, context } = await open("v1.12.6");
  nodes.hanging.add("fortress-cp-2");
  const run = { ...context.run, timeout: 1_000 };
  await upgradeTalos({ ...context, run }, { ...step("v1.12.6", "v1.13.9"), nodes: ["fortress-cp-2"] });
  expect(nodes.calls).toEqual(["fortress-cp-2 Upgrade v1.13.9", "fortress-cp-2 power"]);
  expect(nodes.talos.get("fortress-cp-2")).toBe("v1.13.9");
});

/** A control plane that remains unreachable after an upgrade and a power cycle. */
async function openLost() {
  const { nodes, context } = await open("v1.12.6");
  nodes.hanging.add("fortress-cp-2");
  const warnings: string[] = [];
  const powerCycle = async () => {
    nodes.calls.push("power");
  };
  const report = (event: StepEvent) => event.type === "warning" && warnings.push(event.message);
  const lost = { ...context, powerCycle, run: { ...context.run, timeout: 100, report } };
  const upgrade = (change: Partial<TalosContext> = {}) =>
    upgradeTalos({ ...lost, ...change }, step("v1.12.6", "v1.13.9"));
  return { nodes, upgrade, warnings };
}

test("a node that stays unreachable is rolled back to its old boot slot, and the upgrade fails", async () => {
  const { nodes, upgrade, warnings } = await openLost();
  nodes.onCalled = (call) => call === "Rollback" && nodes.hanging.clear();
  await expect(upgrade()).rejects.toMatchObject({
    code: "lifecycle/upgrade-failed",
    message: "fortress-cp-2 did not work with Talos v1.13.9 and was rolled back to v1.12.6",
  });
  expect(nodes.calls).toEqual(["fortress-cp-2 Upgrade v1.13.9", "power", "fortress-cp-2 Rollback"]);
  expect(warnings).toEqual([
    expect.stringContaining("Power-cycling the machine"),
    expect.stringContaining("Rolling back to Talos v1.12.6 in its other boot slot"),
  ]);
  expect(nodes.cordoned.size).toBe(0);
});

test("a node that cannot be rolled back is replaced if quorum allows it", async () => {
  const { nodes, upgrade, warnings } = await openLost();
  await expect(upgrade()).rejects.toThrow(
    "did not come back with Talos v1.13.9 and was replaced with a new machine running v1.12.6",
  );
  expect(nodes.calls.at(-1)).toBe("fortress-cp-2 new machine with v1.12.6");
  expect(warnings.at(-1)).toContain("fortress-cp-2 could not be rolled back");
  const refusal = new CastleError("lifecycle/quorum", { message: "Taking fortress-cp-2 out is refused" });
  await expect(upgrade({ replaceNode: () => Promise.reject(refusal) })).rejects.toMatchObject({
    code: "lifecycle/quorum",
  });
});

test("a node whose disk holds volume data is not replaced", async () => {
  const { nodes, upgrade } = await openLost();
  for (const name of ["fortress-cp-2", "fortress-cp-3"]) {
    const matchExpressions = [{ key: "kubernetes.io/hostname", operator: "In", values: [name] }];
    const nodeAffinity = { required: { nodeSelectorTerms: [{ matchExpressions }] } };
    const claimRef = { namespace: "blog", name: `data-of-${name}` };
    nodes.volumes.push({ metadata: { name: `pv-${name}` }, spec: { claimRef, nodeAffinity } });
  }
  await expect(upgrade()).rejects.toThrow("has the data of pv-fortress-cp-2 (blog/data-of-fortress-cp-2): ");
  expect(nodes.calls.at(-1)).toBe("fortress-cp-2 Rollback");
});

test("a paused upgrade stops between two nodes", async () => {
  const { nodes, context } = await open("v1.12.6");
  const { home } = context.run;
  await expect(requestPause(home)).rejects.toMatchObject({ code: "command/usage" });
  const lock = { path: home.lock, work: "upgrade", lockedError: () => new Error("nobody else holds it") };
  const assertHealthy = () => withProcessLock(lock, () => requestPause(home));
  const upgrade = upgradeTalos({ ...context, assertHealthy }, step("v1.12.6", "v1.13.9"));
  await expect(upgrade).rejects.toMatchObject({ code: "command/interrupted" });
  expect(nodes.calls).toEqual(["fortress-cp-2 Upgrade v1.13.9"]);
  await expect(assertNotPaused(home)).resolves.toBeUndefined();
});

const well = { started: true, healthy: true };

it.each([
  ["two minor versions at once", { from: "v1.11.5", to: "v1.13.9", members: undefined }, "skip"],
  ["an older minor version", { from: "v1.13.9", to: "v1.12.6", members: undefined }, "downgrade"],
  ["two etcd members", { from: "v1.12.6", to: "v1.13.9", members: [well, well] }, "two members"],
  [
    "an upgrade with an unhealthy member",
    { from: "v1.12.6", to: "v1.13.9", members: [well, well, { ...well, healthy: false }] },
    "not healthy",
  ],
  [
    "an upgrade with an unstarted member",
    { from: "v1.12.6", to: "v1.13.9", members: [well, well, { ...well, started: false }] },
    "started",
  ],
])("a node refuses %s", (_, request, reason) => {
  expect(explainTalosRefusal(request)).toContain(reason);
});

it("accepts the next minor version with a healthy etcd", () => {
  expect(
    explainTalosRefusal({ from: "v1.12.6", to: "v1.13.9", members: [well, well, well] }),
  ).toBeUndefined();
  expect(explainTalosRefusal({ from: "v1.12.6", to: "v1.12.11", members: [well] })).toBeUndefined();
});
