import { describe, expect, test } from "vitest";
import { upgradableCastles } from "../../../test/fixtures/talos/upgradable-castle.ts";
import { withClusterAccess } from "../../cluster/infrastructure/cluster-access.ts";
import { known } from "../../spec/known.ts";
import { rollBack } from "../../clients/talos/upgrade.ts";
import { createNodeInstaller } from "./talos-installer.ts";
import { undoUpgrade } from "./undo-upgrade.ts";
import { upgradeTalos } from "./upgrade-talos.ts";
import { upgradeCastle } from "./upgrade.ts";

const [OLD, NEW] = ["v1.13.9", "v1.14.1"];
/** It holds the VIP, and so is upgraded last. */
const LAST = "fortress-cp-1";
const castles = { 1: upgradableCastles(1), 3: upgradableCastles(3) };

async function open(members: 1 | 3, from = OLD) {
  const { nodes, start, tools } = await castles[members](0);
  for (const name of nodes.talos.keys()) nodes.talos.set(name, from);
  return {
    nodes,
    start,
    readState: () => [...new Set(nodes.talos.values()), nodes.etcd.settle()],
    upgrade: async (talos = NEW) => {
      const { run, source } = await start();
      return upgradeCastle(run, { wanted: { talos }, source, tools });
    },
    undo: async (signal = new AbortController().signal) => {
      const { run, source } = await start();
      return undoUpgrade({ ...run, signal }, { source, tools });
    },
    /** The last control plane does not become ready with the new Talos. */
    upgradeAndFail: async (onPowerCycle: () => unknown = () => undefined) => {
      const run = { ...(await start()).run, timeout: 500 };
      const isFailing = (name: string) => name === LAST && nodes.talos.get(name) === NEW;
      nodes.nodes.listUnmet = (name) => (isFailing(name) || nodes.etcd.isDown(name) ? ["services"] : []);
      const names = [...nodes.talos.keys()].toReversed();
      await withClusterAccess(run, ({ api, clients }) =>
        upgradeTalos(
          {
            run,
            clients,
            api: known(api),
            installer: createNodeInstaller(run, clients),
            renderInstallers: (talos) => tools.renderInstallers(run, talos),
            powerCycle: async () => void onPowerCycle(),
            replaceNode: () => Promise.reject(new Error("no node may be replaced")),
            syncGuestAgent: async () => undefined,
            assertHealthy: async () => undefined,
          },
          { product: "talos", id: "talos-1.14", from: [OLD], to: NEW, nodes: names },
        ),
      );
    },
  };
}

describe.each([1, 3] as const)("with %i control planes", (members) => {
  test("an undo downgrades etcd first, and the upgrade works again", async () => {
    const { upgrade, undo, readState } = await open(members);
    await upgrade();
    expect(readState()).toEqual([NEW, "3.7.0"]);
    await undo();
    expect(readState()).toEqual([OLD, "3.6.0"]);
    await upgrade();
    expect(readState()).toEqual([NEW, "3.7.0"]);
  });

  test.each([
    ["downgrade", "undo", [OLD, "3.6.0"]],
    ["downgrade", "upgrade", [NEW, "3.7.0"]],
    ["Rollback", "undo", [OLD, "3.6.0"]],
    ["Rollback", "upgrade", [NEW, "3.7.0"]],
  ] as const)("an undo that is killed after the %s is followed by an %s", async (moment, next, state) => {
    const cluster = await open(members);
    await cluster.upgrade();
    const killed = new AbortController();
    cluster.nodes.etcd.onEnabled = () => moment === "downgrade" && killed.abort();
    cluster.nodes.onCalled = (call) => call === moment && killed.abort();
    await expect(cluster.undo(killed.signal)).rejects.toMatchObject({ code: "command/interrupted" });
    await cluster[next]();
    expect(cluster.readState()).toEqual(state);
  });

  test("an upgrade recovers a node that was rolled back without a downgrade", async () => {
    const { nodes, start, upgrade, readState } = await open(members);
    await upgrade();
    const { run } = await start();
    await withClusterAccess(run, async ({ clients }) =>
      rollBack(await clients.trusted(known(run.castle.nodes[0]))),
    );
    expect(nodes.etcd.isDown(LAST)).toBe(true);
    await upgrade();
    expect(readState()).toEqual([NEW, "3.7.0"]);
  });

  test("the automatic rollback of the last one downgrades etcd first", async () => {
    const { nodes, upgradeAndFail } = await open(members);
    await expect(upgradeAndFail()).rejects.toThrow(`was rolled back to ${OLD}`);
    expect(nodes.etcd.settle()).toBe("3.6.0");
  });

  test("the automatic rollback needs no downgrade if the new etcd never ran", async () => {
    const { nodes, upgradeAndFail } = await open(members);
    nodes.etcd.broken.set(LAST, NEW);
    await expect(upgradeAndFail()).rejects.toThrow(`was rolled back to ${OLD}`);
  });
});

test("a node is neither rolled back nor replaced if etcd was converted and cannot be downgraded", async () => {
  const { nodes, upgradeAndFail, readState } = await open(3);
  await expect(upgradeAndFail(() => nodes.etcd.broken.set(LAST, NEW))).rejects.toThrow("was not rolled back");
  expect(readState()).toEqual([NEW, "3.7.0"]);
});

test("the rollback of an only member that had converted its data quotes etcd", async () => {
  const { nodes, upgradeAndFail } = await open(1);
  await expect(upgradeAndFail(() => nodes.etcd.broken.set(LAST, NEW))).rejects.toMatchObject({
    message: expect.stringContaining('version "3.7.0" is not supported'),
    hint: expect.stringContaining("castle upgrade"),
  });
});

test("an undo changes nothing while a member cannot take part in the downgrade", async () => {
  const { nodes, upgrade, undo, readState } = await open(3);
  await upgrade();
  nodes.etcd.broken.set("fortress-cp-2", NEW);
  const { length } = nodes.applied;
  await expect(undo()).rejects.toThrow("etcd on fortress-cp-2 does not respond");
  expect([readState(), nodes.applied.length]).toEqual([[NEW, "3.7.0"], length]);
});

test("an etcd whose image is pinned is not downgraded", async () => {
  const { nodes, upgrade, undo, readState } = await open(1);
  nodes.etcd.pinned = "3.7.1";
  const { configs } = nodes.nodes;
  configs.set(LAST, known(configs.get(LAST)).replace('"cluster":{', '$&"etcd":{"image":"etcd:3.7.1"},'));
  await upgrade();
  await undo();
  expect(readState()).toEqual([OLD, "3.7.0"]);
});

test("an early patch release of etcd blocks its next minor release, until the hint is followed", async () => {
  const { nodes, upgrade, readState } = await open(1, "v1.13.0");
  await expect(upgrade()).rejects.toThrow(/3\.6\.9.*3\.6\.11.*castle upgrade --talos v1\.13\.9/s);
  expect(nodes.calls).toEqual([]);
  await upgrade(OLD);
  await upgrade();
  expect(readState()).toEqual([NEW, "3.7.0"]);
});
