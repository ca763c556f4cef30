import { expect, test } from "vitest";
import { proxmoxSpec, upgradableCastles } from "../../../test/fixtures/talos/upgradable-castle.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { parseOrThrow } from "../../spec/edit/spec-edit.ts";
import { changeLedger, setUnfinished } from "../../cluster/infrastructure/ledger/ledger.ts";
import { planScaleEdit } from "../../cluster/node/spec-edit.ts";
import { forgetRemovedSpare, readSpare } from "../../cluster/node/spare-note.ts";
import { addSpare, planSpare, removeSpare } from "./spare-worker.ts";
import { upgradeCastle } from "./upgrade.ts";
import type { UpgradeOptions } from "./options.ts";

const openCastle = upgradableCastles();
const SPEC = proxmoxSpec(1);
const UPGRADED = SPEC.replace("v1.12.6", "v1.13.9");
const wanted = { talos: "v1.13.9" };
const ADDED = "3 nodes of v1.12.6 and v1.34.4";
const REMOVED = "2 nodes of v1.13.9 and v1.34.4";

async function open() {
  const opened = await openCastle(1, 1);
  const upgrade = async (change: Partial<UpgradeOptions> = {}) => {
    const { run, source } = await opened.start();
    return upgradeCastle(run, { wanted, source, tools: opened.tools, surge: true, ...change });
  };
  return { ...opened, upgrade };
}

test("a spare worker exists while nodes are upgraded, and leaves no trace in castle.yaml", async () => {
  const { nodes, upgrade, spec, start } = await open();
  await upgrade();
  const upgraded = ["fortress-cp-1", "fortress-worker-1", "fortress-worker-2"].map(
    (name) => `${name} Upgrade v1.13.9`,
  );
  expect(nodes.calls).toEqual([ADDED, ...upgraded, REMOVED]);
  expect(await spec()).toBe(UPGRADED);
  expect(await readSpare((await start()).run.home)).toBeUndefined();
  await upgrade();
  expect(nodes.calls).toHaveLength(5);
});

test("the upgrade after an interruption removes the spare worker, even without --surge", async () => {
  const { nodes, upgrade, spec } = await open();
  nodes.unbootable.add("fortress-worker-1");
  await expect(upgrade()).rejects.toMatchObject({ code: "lifecycle/upgrade-failed" });
  expect(await spec()).toBe(SPEC.replace("count: 1, from: 192.168.1.214", "count: 2, from: 192.168.1.214"));
  nodes.unbootable.clear();
  await upgrade({ surge: false });
  expect(nodes.calls.filter((call) => call.includes(" nodes of "))).toEqual([ADDED, REMOVED]);
  expect(await spec()).toBe(UPGRADED);
});

test("the next upgrade finishes removing a half-removed spare worker", async () => {
  const { nodes, upgrade, tools, spec, start } = await open();
  const { home } = (await start()).run;
  const scale: UpgradeOptions["tools"]["scale"] = async (run, edit) => {
    if (edit.castle.nodes.length === 3) return tools.scale(run, edit);
    const leaving = { verb: "scale", controlPlanes: 1, workers: 1, leaving: ["fortress-worker-2"] } as const;
    await changeLedger(home, (ledger) => setUnfinished(ledger, leaving));
    throw new CastleError("infra/api-failed", { message: "the hypervisor is away" });
  };
  await expect(upgrade({ tools: { ...tools, scale } })).rejects.toThrow("the hypervisor is away");
  const before = nodes.calls.length;
  await upgrade();
  expect(nodes.calls.slice(before)).toEqual([REMOVED]);
  expect(await spec()).toBe(UPGRADED);
});

test("no spare worker is added for a Kubernetes-only upgrade or a blocked upgrade", async () => {
  const { nodes, upgrade, tools, spec, start } = await open();
  const { run, source } = await start();
  const running = { talos: "v1.12.6", kubernetes: "v1.34.4" };
  const context = { run, source, running, scale: tools.scale };
  expect(await addSpare(context, [{ product: "kubernetes" }])).toEqual({ run, source });
  nodes.barePods.push({ name: "web", namespace: "blog" });
  await expect(upgrade()).rejects.toMatchObject({ code: "lifecycle/upgrade-blocked" });
  expect([nodes.calls, await spec()]).toEqual([[], SPEC]);
});

test("the spare joins a pool that takes ordinary pods, unless another is named", async () => {
  const { run, source } = await (await open()).start();
  const pools = `  pools:
    db: { from: 192.168.1.30, names: [sql-1], taints: ["db:NoSchedule"] }
    gpu: { from: 192.168.1.40, count: 1, pci: [{ mapping: igpu }] }
    web: { from: 192.168.1.50, count: 1, cores: 7 }
`;
  const text = proxmoxSpec(0).replace("talos:", `${pools}talos:`);
  const { castle } = parseOrThrow(text, source.file);
  const plan = async (pool?: string) => (await planSpare({ ...run, castle }, { ...source, text }, pool)).node;
  expect(await plan()).toMatchObject({ name: "fortress-web-2", cores: 7 });
  expect(await plan("db")).toMatchObject({ name: "sql-2", taints: [{ key: "db" }] });
  await expect(plan("other")).rejects.toThrow("has no pool other");
});

test.each([[[3]], [[1, 2]]])(
  "no node is removed as the spare after the user has scaled the workers to %j",
  async (counts) => {
    const { tools, spec, start } = await open();
    const shared = { running: { talos: "v1.12.6", kubernetes: "v1.34.4" }, scale: tools.scale };
    await addSpare({ ...(await start()), ...shared }, [{ product: "talos" }]);
    for (const workers of counts) {
      const { run, source } = await start();
      const edit = await planScaleEdit(run, source, { counts: { workers } });
      await forgetRemovedSpare(run, edit);
      await tools.scale(run, edit);
    }
    const before = await spec();
    const { run } = await removeSpare({ ...(await start()), ...shared });
    expect([await spec(), await readSpare(run.home)]).toEqual([before, undefined]);
  },
);

test("a spare worker gets no data disk", async () => {
  const { run, source } = await (await open()).start();
  const text = `${source.text}storage: { size: 1GiB }\n`;
  const { castle } = parseOrThrow(text, source.file);
  const { edit } = await planSpare({ ...run, castle }, { ...source, text });
  expect(edit.castle.nodes.map(({ storage }) => storage?.size)).toEqual([undefined, 1, undefined]);
});
