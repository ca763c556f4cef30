import { afterAll, beforeAll, expect, it, vi } from "vitest";
import type { CastleRun } from "../../src/cluster/infrastructure/castle-run.ts";
import { resumeCommand } from "../../src/cluster/infrastructure/ledger/unfinished.ts";
import {
  assertMachinesListed,
  findUnlistedMachines,
  readUnlistedNodes,
} from "../../src/cluster/infrastructure/ledger/unlisted-machines.ts";
import { resolveZones } from "../../src/cluster/infrastructure/zones.ts";
import { getNode } from "../../src/features/nodes/replace.ts";
import { describeScale } from "../../src/features/nodes/scale.ts";
import { affectNodes, type Effect, listWipes } from "../../src/cluster/infrastructure/effects.ts";
import { findRefusals } from "../../src/cluster/change/guards.ts";
import { selectProviders } from "../../src/clients/machines/providers.ts";
import { parseOrThrow } from "../../src/spec/edit/spec-edit.ts";
import { ZONE_LABEL } from "../../src/spec/node-labels.ts";
import { part } from "../fixtures/parts.ts";
import { fakeCastles } from "../fixtures/talos/fake-castle.ts";
import { testCastle } from "./infra-castle.ts";
import { editMachine, type TestProxmox, startProxmox } from "./infra-hypervisor.ts";

const POOL = "db: { from: 192.168.1.30, names: [oak, elm, ash] }";
const SPEC = `castle: fortress
hypervisor: lab
nodes: { controlPlanes: { names: [keep] }, workers: { count: 0 }, pools: { ${POOL} } }`;
const parse = (text: string) => testCastle({ nodes: parseOrThrow(text, "castle.yaml").castle.nodes });
const createCastle = fakeCastles();
let proxmox: TestProxmox;

beforeAll(async () => {
  proxmox = await startProxmox(await part("terraform-provider-proxmox"));
  await proxmox.terraform(parse(SPEC)).apply();
});
afterAll(() => proxmox.lab.remove());

async function edit(from: string, to: string): Promise<CastleRun> {
  const { run } = await createCastle(() => undefined, parse(SPEC.replace(from, to)));
  const infrastructure = { ...run.infrastructure, provider: selectProviders(proxmox.connection) };
  return { ...run, infrastructure, home: { ...run.home, terraform: proxmox.directory } };
}

it.each([
  [POOL, "", "oak, elm, ash: no pool lists them"],
  ["db:", "sql:", "oak, elm, ash: a node cannot change"],
  ["elm", "fir", "elm: a node cannot change"],
  ["oak, elm", "elm, oak", "oak, elm: a node cannot change"],
  ["elm, ", "", "elm, ash: a node cannot change"],
])("refuses the edit of '%s' to '%s'", async (from, to, message) => {
  await expect(assertMachinesListed(await edit(from, to))).rejects.toMatchObject({
    message: expect.stringContaining(`would destroy ${message}`),
    hint: expect.stringContaining("castle scale --prune"),
  });
});

it("does not offer to prune the only control plane", async () => {
  const run = await edit("keep", "tower");
  await expect(assertMachinesListed(run)).rejects.toMatchObject({
    hint: expect.stringContaining("castle down"),
  });
  expect(await readUnlistedNodes(run)).toMatchObject([{ name: "keep", role: "controlplane" }]);
});

it("prunes nodes at their present addresses, and records how to resume", async () => {
  const run = await edit("elm, ", "");
  const pruned = await readUnlistedNodes(run);
  expect(pruned.map(({ address }) => address)).toEqual(["192.168.1.31", "192.168.1.32"]);
  const castle = parse(SPEC.replace("elm, ", "").replace("db:", "web: { count: 1 }, db:"));
  const operation = describeScale(run, { castle, pruned, path: "", before: "", text: "" });
  expect(operation).toMatchObject({ leaving: ["ash", "elm"] });
  expect(resumeCommand(operation)).toBe("castle scale --control-planes 1 --workers 0 --pool web=1 --prune");
});

it("accepts a new node, a machine that was renamed in Proxmox, and a clone with the cluster's tag", async () => {
  const run = await edit("ash", "ash, yew");
  const node = getNode(run, "oak");
  await editMachine(proxmox, node, { name: "mine" });
  await proxmox.lab.task("POST", `nodes/${node.host}/qemu`, {
    vmid: 900,
    name: "elm",
    tags: "castle-fortress",
  });
  expect(await findUnlistedMachines(run)).toEqual([]);
});

it.each([
  ["host: pve2", ["pve3", "pve2", "pve1", "pve2"]],
  [`labels: { ${ZONE_LABEL}: attic }`, ["attic", "attic", "attic", "attic"]],
])("with '%s', three machines and a new one are in the zones %j", async (setting, zones) => {
  const { castle } = await resolveZones(await edit("ash]", `ash, yew], ${setting}`));
  expect(castle.nodes.slice(1).map(({ labels }) => labels[ZONE_LABEL])).toEqual(zones);
});

async function listRefusals(run: CastleRun, effects: readonly Effect[]): Promise<string> {
  const refusals = await findRefusals(run, {
    effects: [...effects, { kind: "delete-etcd" }, { kind: "reconcile" }],
  });
  return refusals.map(({ message }) => message).join("\n");
}

it("neither rebuilds nor shifts a cluster that its hosts could not create again", async () => {
  const listed = await edit("ash]", "ash], pci: [{ mapping: typo }]");
  const hypervisor = { ...proxmox.connection, kind: "proxmox", insecure: false } as const;
  const report = vi.fn<CastleRun["report"]>();
  const run = { ...listed, report, castle: { ...listed.castle, hypervisor } };
  const { nodes } = run.castle;
  expect(await listRefusals(run, listWipes(nodes))).toContain("no PCI mapping typo");
  expect(await listRefusals(run, affectNodes("delete-machine", nodes))).toContain("no PCI mapping typo");
  expect(report).not.toHaveBeenCalled();
});

it("wipes no node for a rebuild with a firmware that needs a new machine", async () => {
  const report = vi.fn<CastleRun["report"]>();
  const run = { ...(await edit("ash]", "ash], firmware: uefi")), report };
  expect(await listRefusals(run, listWipes(run.castle.nodes))).toContain(
    "changing the firmware of ash from bios to uefi",
  );
  expect(report).not.toHaveBeenCalled();
});
