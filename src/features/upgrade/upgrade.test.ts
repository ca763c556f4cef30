import { writeFile } from "node:fs/promises";
import { expect, test } from "vitest";
import { proxmoxSpec, upgradableCastles } from "../../../test/fixtures/talos/upgradable-castle.ts";
import { configOf } from "../../../test/fixtures/talos/upgradable-nodes.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { schematicId } from "../../clients/talos/schematic.ts";
import type { CastleRun } from "../../cluster/infrastructure/castle-run.ts";
import { undoUpgrade } from "./undo-upgrade.ts";
import { upgradeCastle } from "./upgrade.ts";
import { runWithVersions } from "./versions-edit.ts";
import type { UpgradeOptions } from "./options.ts";

const openCastle = upgradableCastles();
const SPEC = proxmoxSpec(0);

/** A cluster of one control plane. */
async function open() {
  const opened = await openCastle(0);
  return { ...opened, ...(await opened.start()) };
}

function killBehind(run: CastleRun, id: string): CastleRun {
  return {
    ...run,
    report: (event) => {
      if (event.type === "finished" && event.id === id) throw new Error("killed");
    },
  };
}

test("an upgrade does Talos first, then Kubernetes, and updates castle.yaml after each step", async () => {
  const { nodes, run, source, tools, backups, spec, start } = await open();
  const wanted = { talos: "v1.13.9", kubernetes: "v1.35.12" };
  await upgradeCastle(run, { wanted, source, tools, until: "talos-1.13" });
  expect(nodes.calls).toEqual(["fortress-cp-1 Upgrade v1.13.9"]);
  const half = SPEC.replace("v1.12.6", "v1.13.9");
  expect(await spec()).toBe(half);
  const next = await start();
  await upgradeCastle(next.run, { wanted, source: next.source, tools });
  expect(nodes.versions()).toEqual(new Set(["v1.35.12"]));
  expect(await spec()).toBe(half.replace("v1.34.4", "v1.35.12"));
  // Each backup came before the first change of its run.
  expect(backups).toEqual([0, 1]);
});

test("patch releases from a merged pull request are installed, and castle.yaml stays as it was merged", async () => {
  const { nodes, source, tools, spec, start } = await open();
  const merged = SPEC.replace("v1.12.6", "v1.12.99").replace("v1.34.4", "v1.34.99");
  await writeFile(source.path, merged);
  const next = await start();
  await upgradeCastle(next.run, { wanted: {}, source: next.source, tools });
  expect(nodes.talos.get("fortress-cp-1")).toBe("v1.12.99");
  expect(nodes.versions()).toEqual(new Set(["v1.34.99"]));
  expect(await spec()).toBe(merged);
});

test("a step that was interrupted after its last node is completed before the next one", async () => {
  const { nodes, run, source, tools, spec, start } = await open();
  const wanted = { talos: "v1.13.9", kubernetes: "v1.35.12" };
  const killed = killBehind(run, "talos-1.13-fortress-cp-1");
  await expect(upgradeCastle(killed, { wanted, source, tools })).rejects.toThrow("killed");
  expect([nodes.talos.get("fortress-cp-1"), await spec()]).toEqual(["v1.13.9", SPEC]);
  const next = await start();
  await upgradeCastle(next.run, { wanted, source: next.source, tools });
  expect(await spec()).toBe(SPEC.replace("v1.12.6", "v1.13.9").replace("v1.34.4", "v1.35.12"));
  expect(nodes.calls).toHaveLength(1);
});

test.each(["flag", "castle.yaml"])(
  "kube-proxy is upgraded on resuming after the last kubelet, with the version from a %s",
  async (origin) => {
    const { nodes, run, source, tools } = await open();
    const wanted = { kubernetes: "v1.35.12" };
    const asked = origin === "flag" ? run : runWithVersions(run, wanted);
    const killed = killBehind(asked, "kubernetes-1.35-kubelet-fortress-cp-1");
    await expect(upgradeCastle(killed, { wanted, source, tools })).rejects.toThrow("killed");
    expect(nodes.changes.at(-1)).toBe("fortress-cp-1 kubelet v1.35.12");
    await upgradeCastle(asked, { wanted, source, tools });
    expect(nodes.changes.at(-1)).toBe("fortress-cp-1 kube-proxy v1.35.12");
  },
);

test("changed extensions are installed at the running version, and a failure names the node", async () => {
  const { nodes, run, source, tools } = await open();
  const [old, wanted] = [schematicId([]), schematicId(["siderolabs/iscsi-tools"])];
  nodes.schematics.set("fortress-cp-1", old);
  const renderInstallers = async (_run: CastleRun, talos: string) =>
    new Map([["fortress-cp-1", `factory.talos.dev/nocloud-installer/${wanted}:${talos}`]]);
  const options = {
    wanted: { talos: "v1.12.6", kubernetes: "v1.34.4" },
    source,
    tools: { ...tools, renderInstallers },
  };
  nodes.unbootable.add("fortress-cp-1");
  await expect(upgradeCastle(run, options)).rejects.toThrow(
    `fortress-cp-1 runs the schematic ${old}, but castle.yaml requires ${wanted}`,
  );
  nodes.unbootable.clear();
  const { steps } = await upgradeCastle(run, options);
  expect(steps.map(({ step: { id, from, to } }) => ({ id, from, to }))).toEqual([
    { id: "talos-1.12", from: ["v1.12.6"], to: "v1.12.6" },
  ]);
  expect(nodes.calls).toEqual(["fortress-cp-1 Upgrade v1.12.6", "fortress-cp-1 Upgrade v1.12.6"]);
  expect((await upgradeCastle(run, options)).steps).toEqual([]);
});

test("a backup that fails verification stops the upgrade before its first change", async () => {
  const { nodes, run, source, tools } = await open();
  const verifying: UpgradeOptions["tools"] = {
    ...tools,
    backups: {
      take: async () => ({ detail: "" }),
      explainUnverified: async () => undefined,
      verify: async ({ castle: { talos, kubernetes } }) => {
        const message = `the backup of ${talos.version} and ${kubernetes.version} is not whole`;
        throw new CastleError("lifecycle/upgrade-blocked", { message });
      },
    },
  };
  const edited = { ...run, castle: { ...run.castle, talos: { ...run.castle.talos, version: "v1.13.9" } } };
  await expect(upgradeCastle(edited, { wanted: {}, source, tools: verifying })).rejects.toThrow(
    "the backup of v1.12.6 and v1.34.4 is not whole",
  );
  expect([nodes.calls, nodes.pulled]).toEqual([[], []]);
});

test("undo reverts the last Talos step only once, and not to an incompatible version", async () => {
  const { nodes, run, source, tools, images, spec, start } = await open();
  await expect(undoUpgrade(run, { source, tools })).rejects.toMatchObject({
    code: "lifecycle/upgrade-order",
    message: expect.stringContaining("No node of cluster fortress has a previous Talos"),
  });
  const upgrade = () => upgradeCastle(run, { wanted: { talos: "v1.13.9" }, source, tools });
  await upgrade();
  const newer = await start();
  const options = { source: newer.source, tools };
  expect(await undoUpgrade(newer.run, options)).toEqual([
    { name: "fortress-cp-1", from: "v1.13.9", to: "v1.12.6" },
  ]);
  expect(nodes.calls).toEqual(["fortress-cp-1 Upgrade v1.13.9", "fortress-cp-1 Rollback"]);
  expect(nodes.talos.get("fortress-cp-1")).toBe("v1.12.6");
  expect(nodes.cordoned.size).toBe(0);
  expect(images).toEqual(["v1.13.9", "v1.12.6"]);
  expect(await spec()).toBe(SPEC);
  await expect(undoUpgrade(run, { source, tools })).rejects.toMatchObject({
    code: "lifecycle/upgrade-order",
  });
  await upgrade();
  for (const node of run.castle.nodes) nodes.nodes.configs.set(node.name, configOf(node, "v1.36.8"));
  await expect(undoUpgrade(newer.run, options)).rejects.toThrow(
    "Talos v1.12.6 does not support Kubernetes v1.36.8, and --undo rolls back only Talos",
  );
});

test("an undo that was interrupted after the restart is completed", async () => {
  const { nodes, run, source, tools, spec, start } = await open();
  await upgradeCastle(run, { wanted: { talos: "v1.13.9" }, source, tools });
  const newer = await start();
  const options = { source: newer.source, tools };
  const killed = new AbortController();
  nodes.onCalled = (call) => call === "Rollback" && killed.abort();
  const interrupted = { ...newer.run, signal: killed.signal };
  await expect(undoUpgrade(interrupted, options)).rejects.toMatchObject({ code: "command/interrupted" });
  expect([nodes.calls.length, nodes.cordoned.size]).toEqual([2, 1]);
  await undoUpgrade(newer.run, options);
  expect([nodes.calls.length, nodes.cordoned.size]).toEqual([2, 0]);
  expect(await spec()).toBe(SPEC);
});

test("a blocked upgrade lists its blockers and changes nothing", async () => {
  const { nodes, run, source, tools, backups, spec } = await open();
  nodes.barePods.push({ name: "shell", namespace: "blog" });
  nodes.flags.push("--feature-gates=SizeMemoryBackedVolumes=true");
  const wanted = { talos: "v1.13.9", kubernetes: "v1.35.12" };
  const error: unknown = await upgradeCastle(run, { wanted, source, tools }).catch(
    (thrown: unknown) => thrown,
  );
  expect(error).toMatchObject({ code: "lifecycle/upgrade-blocked" });
  expect(String(error)).toContain("Pod blog/shell: no controller recreates it");
  expect(String(error)).toContain(
    "kube-scheduler on fortress-cp-1: it is started with feature gate SizeMemory",
  );
  expect([nodes.calls, nodes.changes, nodes.pulled, backups]).toEqual([[], [], [], []]);
  expect(await spec()).toBe(SPEC);
});
