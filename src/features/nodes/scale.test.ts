import { describe, expect, it } from "vitest";
import {
  expectToReachUp,
  openScalableCluster,
  SCALABLE_SPEC,
} from "../../../test/fixtures/scalable-cluster.ts";
import { parseCastle } from "../../../test/fixtures/proxmox-spec.ts";
import { readLedger } from "../../cluster/infrastructure/ledger/ledger.ts";
import { resumeCommand } from "../../cluster/infrastructure/ledger/unfinished.ts";
import { known } from "../../spec/known.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { describeScale, findAddedNodes, findRemovedNodes, scaleCastle } from "./scale.ts";

const WITH_STORAGE = `${SCALABLE_SPEC}storage: { size: 10GiB }\n`;
const offline = new CastleError("infra/host-offline", { message: "pve1 is offline" });

describe("the nodes that a scale changes", () => {
  it.each([
    [{ workers: 1 }, ["fort-worker-3", "fort-worker-2"], []],
    [{ workers: 4 }, [], ["fort-worker-4"]],
    [{ controlPlanes: 1, workers: 4 }, ["fort-cp-3", "fort-cp-2"], ["fort-worker-4"]],
    [{ workers: 3 }, [], []],
  ])("for %j: it removes %j and adds %j", async (counts, removed, added) => {
    const { run, planEdit } = await openScalableCluster();
    const edit = await planEdit(counts);
    expect(findRemovedNodes(run, edit).map(({ name }) => name)).toEqual(removed);
    expect(findAddedNodes(run, edit).map(({ name }) => name)).toEqual(added);
  });

  it("are recorded with a command that names a changed pool, and no other", async () => {
    const pools =
      "  pools: { db: { count: 2, from: 192.168.1.231 }, ci: { count: 1, from: 192.168.1.241 } }\n";
    const { run, planEdit } = await openScalableCluster({ spec: SCALABLE_SPEC + pools });
    const operation = describeScale(run, await planEdit({ db: 1 }));
    expect(operation).toMatchObject({ leaving: ["fort-db-2"] });
    expect(resumeCommand(operation)).toBe("castle scale --control-planes 3 --workers 3 --pool db=1");
  });
});

describe("a scale", () => {
  it("edits castle.yaml after the last machine is gone, and then has nothing to resume", async () => {
    const { run, planEdit, changes, hooks, readSpec } = await openScalableCluster();
    const edit = await planEdit({ workers: 1 });
    hooks.beforeDelete = async () => expect(await readSpec()).toBe(SCALABLE_SPEC);
    await expectToReachUp(scaleCastle(run, edit));
    expect(changes).toEqual(["delete fort-worker-3 for good", "delete fort-worker-2 for good"]);
    expect(await readSpec()).toBe(edit.text);
    expect(await readLedger(run.home)).toMatchObject({ quarantine: [], missing: [] });
    expect((await readLedger(run.home)).unfinished).toBeUndefined();
  });

  it("takes each control plane out of etcd before its machine goes, and quarantines its address", async () => {
    const { run, planEdit, changes } = await openScalableCluster();
    await expectToReachUp(scaleCastle(run, await planEdit({ controlPlanes: 1 })));
    expect(changes).toEqual([
      "leave etcd fort-cp-3",
      "delete fort-cp-3 for good",
      "leave etcd fort-cp-2",
      "delete fort-cp-2 for good",
    ]);
    const { quarantine } = await readLedger(run.home);
    expect(quarantine.map(({ address }) => address)).toEqual(["192.168.1.213", "192.168.1.212"]);
  });

  it("stays unfinished if a machine cannot be deleted, and does not leave etcd twice", async () => {
    const { run, planEdit, changes, hooks, readSpec } = await openScalableCluster();
    const edit = await planEdit({ controlPlanes: 1 });
    hooks.beforeDelete = () => Promise.reject(offline);
    await expect(scaleCastle(run, edit)).rejects.toBe(offline);
    expect((await readLedger(run.home)).unfinished).toMatchObject({ leaving: ["fort-cp-3", "fort-cp-2"] });
    expect(await readSpec()).toBe(SCALABLE_SPEC);
    hooks.beforeDelete = () => undefined;
    await expectToReachUp(scaleCastle(run, edit));
    expect(changes.filter((change) => change.endsWith("etcd fort-cp-3"))).toHaveLength(1);
  });

  it.each([2, 4])("to %i workers changes nothing while the hypervisor is not ready", async (workers) => {
    const { run, planEdit, changes, hooks, readSpec } = await openScalableCluster();
    hooks.assertReady = () => Promise.reject(offline);
    await expect(scaleCastle(run, await planEdit({ workers }))).rejects.toBe(offline);
    expect([changes, await readSpec()]).toEqual([[], SCALABLE_SPEC]);
  });

  it("deletes an empty data disk after its machine", async () => {
    const { run, planEdit, changes } = await openScalableCluster({ spec: WITH_STORAGE });
    await expectToReachUp(scaleCastle(run, await planEdit({ workers: 2 })));
    expect(changes).toEqual([
      "shut down fort-worker-3",
      "delete fort-worker-3 for good",
      "delete the disk of fort-worker-3",
    ]);
  });

  it("removes no node if the last one in turn has data", async () => {
    const { run, planEdit, changes, storage } = await openScalableCluster({ spec: WITH_STORAGE });
    storage.folders.set("fort-worker-2", ["volumes/shop/db"]);
    await expect(scaleCastle(run, await planEdit({ workers: 1 }))).rejects.toMatchObject({
      code: "volume/node-has-data",
    });
    expect(changes).toEqual([]);
  });

  it("with --prune removes a renamed control plane, and leaves its address to the new name", async () => {
    const { run, source, changes } = await openScalableCluster();
    const castle = parseCastle(SCALABLE_SPEC);
    const old = known(castle.nodes[2]);
    const renamed = { ...castle, nodes: castle.nodes.with(2, { ...old, name: "oak" }) };
    const edit = { ...source, before: source.text, castle: renamed, pruned: [old] };
    await expectToReachUp(scaleCastle({ ...run, castle: renamed }, edit));
    expect(changes).toEqual(["leave etcd fort-cp-3", "delete fort-cp-3 for good"]);
    expect((await readLedger(run.home)).quarantine).toEqual([]);
  });
});
