import { assert, expect, it } from "vitest";
import { fakeCastles, respondWith, streamMessages } from "../../../test/fixtures/talos/fake-castle.ts";
import { listWipes, type Partition } from "../../cluster/infrastructure/effects.ts";
import { wipeEtcdPartition } from "./wipe-partition.ts";

const createCastle = fakeCastles();

/** @returns the Reset requests that a machine with this type of ETCD volume has received */
async function wipe(type: string, planned: readonly Partition[]) {
  const requests: unknown[] = [];
  const resource = {
    metadata: { id: "ETCD", version: "1", phase: "running" },
    spec: { yamlSpec: `type: ${type}` },
  };
  const { run, clients } = await createCastle(
    () => ({
      machine: {
        Read: streamMessages(() => [{ bytes: Buffer.from(`boot-${requests.length}`) }]),
        Reset: respondWith((request) => ({ actorId: String(requests.push(request)) })),
      },
      resources: { List: streamMessages(() => [{ resource }]) },
    }),
    { hypervisor: { kind: "none", hosts: [], datastore: "", imageDatastore: "", bridge: "" } },
  );
  const node = run.castle.nodes[0] ?? assert.fail();
  await wipeEtcdPartition({ ...run, effects: listWipes([node], planned) }, clients, node);
  return requests;
}

it.each([
  ["directory", "EPHEMERAL"],
  ["partition", "ETCD"],
])("if etcd's volume is a %s, only %s is wiped", async (type, label) => {
  expect(await wipe(type, ["EPHEMERAL", "ETCD"])).toMatchObject([
    { reboot: true, systemPartitionsToWipe: [{ label }] },
  ]);
});

it("EPHEMERAL is not wiped if the plan names only etcd's data", async () => {
  await expect(wipe("directory", ["ETCD"])).rejects.toMatchObject({ code: "lifecycle/unplanned" });
});
