import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { afterEach, beforeEach, expect, it, onTestFinished } from "vitest";
import type { CastleRun } from "../../src/cluster/infrastructure/castle-run.ts";
import { renderInstallers } from "../../src/features/upgrade/rendered-images.ts";
import type { Versions } from "../../src/spec/versions.ts";
import { undoUpgrade } from "../../src/features/upgrade/undo-upgrade.ts";
import { upgradeCastle } from "../../src/features/upgrade/upgrade.ts";
import type { Castle, CastleNode } from "../../src/spec/castle.ts";
import { API_PORT } from "../../src/spec/control-planes.ts";
import { parseSpec } from "../../src/spec/parse.ts";
import { readComponentImages } from "../../src/clients/talos/component-images.ts";
import { killBeforeRestart } from "../fixtures/kill-before-restart.ts";
import type { Handlers } from "../fixtures/talos/connected.ts";
import { fakeCastles, respondWith, streamMessages } from "../fixtures/talos/fake-castle.ts";
import { talosconfig } from "../fixtures/talos/node.ts";
import { configOf, UpgradableNodes } from "../fixtures/talos/upgradable-nodes.ts";
import { SystemsDaemon } from "./hypervisor/systems-daemon.ts";
import type { UpgradeTools } from "../../src/features/upgrade/options.ts";

const SPEC = `castle: fortress
hypervisor: lab
nodes: { controlPlanes: { count: 3 }, workers: { count: 1 } }
talos: { version: v1.11.5 }
kubernetes: { version: v1.34.4 }
`;

const createCastle = fakeCastles();
let daemon: SystemsDaemon;

beforeEach(async () => {
  daemon = await SystemsDaemon.start();
});
afterEach(() => daemon.remove());

function parse(text: string): Castle {
  const parsed = parseSpec(text, "castle.yaml");
  if ("problems" in parsed) throw new Error(parsed.problems.map(({ message }) => message).join("; "));
  return parsed.castle;
}

/** Runs whatever the hypervisor has started. */
function answersOf(nodes: UpgradableNodes, node: CastleNode): Handlers {
  const handlers = nodes.answersOf(node);
  const machine = () => daemon.driver.machines.get(node.vmid);
  return {
    ...handlers,
    machine: {
      ...handlers.machine,
      Version: respondWith(() => ({ version: { tag: machine()?.config?.image } })),
      Read: streamMessages(() => [{ bytes: Buffer.from(`boot-${machine()?.starts}\n`) }]),
    },
  };
}

async function open() {
  const castle = parse(SPEC);
  await daemon.startMachines(castle.nodes.map(({ vmid }) => vmid));
  const nodes = new UpgradableNodes(castle, "v1.34.4");
  const fake = await createCastle((node) => answersOf(nodes, node), castle);
  const stub = await nodes.openApi();
  onTestFinished(() => stub.close());
  const { infrastructure, store, home } = fake.run;
  await store.put({ kubeconfig: stub.kubeconfig, talosconfig: talosconfig("fortress") });
  const api = { host: "127.0.0.1", port: stub.port };
  const reach = async (address: string, port: number) =>
    port === API_PORT ? api : infrastructure.reach(address, port);
  const own = { ...infrastructure, lab: daemon.control, reach, api: async () => [api] as const };
  const path = join(home.folder, "castle.yaml");
  await writeFile(path, SPEC);
  const run: CastleRun = { ...fake.run, infrastructure: { ...own, of: () => own } };
  const built: Versions[] = [];
  const tools: UpgradeTools = {
    backups: {
      take: async () => ({ detail: `after ${built.length} systems` }),
      explainUnverified: async () => "this lab has no real machines",
      verify: () => Promise.reject(new Error("there is nothing to prove it on")),
    },
    registerExtensions: async () => undefined,
    syncGuestAgent: () => Promise.reject(new Error("no system has the guest agent")),
    updateImage: async () => undefined,
    replaceNode: () => Promise.reject(new Error("no machine is replaced")),
    scale: () => Promise.reject(new Error("no machine is added")),
    findFailingChecks: async () => [],
    renderImages: async (_run, version) =>
      new Map(castle.nodes.map((node) => [node.name, readComponentImages(configOf(node, version))])),
    renderInstallers,
    buildSystem: async (versions) => {
      built.push(versions);
      const { talos, kubernetes } = versions;
      const image = { repository: "ghcr.io/siderolabs/kubelet", tag: kubernetes, layout: "/parts/kubelet" };
      return { system: { version: talos, path: `/parts/${talos}` }, images: [image] };
    },
  };
  const source = { path, text: SPEC, file: "castle.yaml" };
  const versions = () => castle.nodes.map(({ vmid }) => daemon.driver.machines.get(vmid)?.config?.image);
  return { run, tools, source, path, nodes, built, versions, reports: fake.reports };
}

const wanted = { talos: "v1.12.6" };

it("a lab's machines are upgraded to a newer Talos and rolled back, and keep their disks", async () => {
  const { run, tools, source, path, nodes, built, versions, reports } = await open();
  await upgradeCastle(run, { wanted, source, tools });
  expect(new Set(versions())).toEqual(new Set(["v1.12.6"]));
  expect(built).toEqual([{ talos: "v1.12.6", kubernetes: "v1.34.4" }]);
  expect(reports).toContainEqual(expect.objectContaining({ id: "backup", detail: "after 1 systems" }));
  expect(daemon.seeded.map(({ tag }) => tag)).toEqual(["v1.34.4"]);
  const text = await readFile(path, "utf8");
  expect(text).toBe(SPEC.replace("v1.11.5", "v1.12.6"));
  await undoUpgrade({ ...run, castle: parse(text) }, { source: { ...source, text }, tools });
  expect(new Set(versions())).toEqual(new Set(["v1.11.5"]));
  expect(await readFile(path, "utf8")).toBe(SPEC);
  // Neither a call of Talos' own installer, nor its image in a configuration.
  expect([nodes.calls, nodes.changes]).toEqual([[], []]);
  expect(nodes.pulled.toSorted()).toEqual(
    run.castle.nodes.map(({ name }) => `${name} registry.k8s.io/kube-proxy:v1.34.4`),
  );
  expect([...daemon.driver.machines.values()].map(({ wipes }) => wipes)).toEqual([0, 0, 0, 0]);
});

it("an upgrade that is killed after an installation and resumed can still be undone", async () => {
  const { run, tools, source, path, versions } = await open();
  await expect(upgradeCastle(killBeforeRestart(run), { wanted, source, tools })).rejects.toThrow("killed");
  await upgradeCastle(run, { wanted, source, tools });
  expect(new Set(versions())).toEqual(new Set(["v1.12.6"]));
  const text = await readFile(path, "utf8");
  await undoUpgrade({ ...run, castle: parse(text) }, { source: { ...source, text }, tools });
  expect(new Set(versions())).toEqual(new Set(["v1.11.5"]));
});

it("a machine that does not boot the newer Talos is rolled back, and no other one is changed", async () => {
  const { run, tools, source, versions } = await open();
  const start = daemon.driver.start.bind(daemon.driver);
  daemon.driver.start = async (config) => {
    if (config.image === "v1.12.6") throw new Error("its init ended at once");
    await start(config);
  };
  await expect(upgradeCastle(run, { wanted, source, tools })).rejects.toMatchObject({
    code: "lifecycle/upgrade-failed",
    message: expect.stringContaining("restarted with Talos v1.11.5 again"),
  });
  expect(new Set(versions())).toEqual(new Set(["v1.11.5"]));
  const starts = [...daemon.driver.machines.values()].map((machine) => machine.starts);
  expect(starts.toSorted((left, right) => left - right)).toEqual([1, 1, 1, 2]);
});
