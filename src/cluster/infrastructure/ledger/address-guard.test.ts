import { createServer } from "node:http";
import { expect, onTestFinished, test } from "vitest";
import { fortress } from "../../../../test/fixtures/talos/castle.ts";
import { fakeCastles } from "../../../../test/fixtures/talos/fake-castle.ts";
import { selectProviders } from "../../../clients/machines/providers.ts";
import type { Castle } from "../../../spec/castle.ts";
import { Secret } from "../../../support/secret.ts";
import type { CastleRun } from "../castle-run.ts";
import { EMPTY_LEDGER, clearLedger, recordCompletion, readLedger, writeLedger } from "./ledger.ts";
import { assertAddressesAvailable } from "./address-guard.ts";

const createCastle = fakeCastles();
const WORKER = "fortress-w-1";
const CREATED_LEDGER = recordCompletion(EMPTY_LEDGER, fortress);

/** `fortress` with an edited spec, on a hypervisor that has machines for the given nodes. */
async function edited(change: Partial<Castle>, machines: readonly string[]): Promise<CastleRun> {
  const rows = fortress.nodes
    .filter(({ name }) => machines.includes(name))
    .map(({ vmid, host, name }) => ({ vmid, node: host, name, status: "running" }));
  const hypervisor = createServer(({ url = "" }, response) => {
    const vmid = /qemu\/(\d+)\/status\/current$/.exec(url)?.[1];
    const row = rows.find((candidate) => String(candidate.vmid) === vmid);
    if (vmid !== undefined && row === undefined) {
      response.writeHead(500, `Configuration file 'nodes/pve/qemu-server/${vmid}.conf' does not exist`);
    }
    response.end(JSON.stringify({ data: vmid === undefined ? rows : (row ?? null) }));
  });
  await new Promise<void>((resolve) => hypervisor.listen(0, "127.0.0.1", resolve));
  onTestFinished(() => {
    hypervisor.close();
  });
  const bound = hypervisor.address();
  if (bound === null || typeof bound === "string") throw new Error("the hypervisor has no TCP port");
  const { run } = await createCastle(() => undefined, change);
  const provider = selectProviders({
    ...run.castle.hypervisor,
    endpoint: `http://127.0.0.1:${bound.port}`,
    token: new Secret(""),
    trust: { kind: "system" },
  });
  await writeLedger(run.home, CREATED_LEDGER);
  return { ...run, infrastructure: { ...run.infrastructure, provider } };
}

const all = fortress.nodes.map(({ name }) => name);
const elsewhere = {
  nodes: fortress.nodes.map((node) => (node.name === WORKER ? { ...node, address: "192.168.1.99" } : node)),
};
const otherVip = { network: { ...fortress.network, vip: "192.168.1.98" } };
const claim = (run: CastleRun) => assertAddressesAvailable(run, run.castle.nodes);

test("an existing node keeps its address, also after a reset", async () => {
  const run = await edited(elsewhere, all);
  const refusal = { code: "lifecycle/address-changed", message: expect.stringContaining(WORKER) };
  await expect(claim(run)).rejects.toMatchObject(refusal);
  await writeLedger(run.home, clearLedger(CREATED_LEDGER));
  await expect(claim(run)).rejects.toMatchObject(refusal);
});

test("a node without a machine can change its address, and keeps it when its VM ID is reused", async () => {
  const others = all.filter((name) => name !== WORKER);
  const run = await edited(elsewhere, others);
  await expect(claim(run)).resolves.toBeUndefined();
  expect((await readLedger(run.home)).leases.map(({ name }) => name)).toEqual(others);
  const later = await edited(elsewhere, all);
  await writeLedger(later.home, await readLedger(run.home));
  await expect(claim(later)).resolves.toBeUndefined();
});

test("the VIP cannot change while any node exists", async () => {
  await expect(claim(await edited(otherVip, [WORKER]))).rejects.toThrow("the VIP is at 192.168.1.210");
  await expect(claim(await edited(otherVip, []))).resolves.toBeUndefined();
});
