import type { Writable } from "node:stream";
import { expect, it } from "vitest";
import { encodeField } from "../../clients/etcd/protobuf.ts";
import { fakeCastles, respondWith } from "../../../test/fixtures/talos/fake-castle.ts";
import { findEmptyClaims, readLayout } from "./empty-claims.ts";

const createCastle = fakeCastles();

/** @param objects by their keys; a buffer is protobuf */
function readSnapshot(spec: object, objects: Record<string, object> = {}, manifest = {}) {
  const volume = {
    metadata: { name: "v" },
    spec: { ...spec, claimRef: { namespace: "home", name: "photos" } },
  };
  const keys = Object.entries({ ...objects, "persistentvolumes/v": volume }).map(([key, object]) => {
    const value = Buffer.isBuffer(object) ? object : Buffer.from(JSON.stringify(object));
    return [`/registry/${key}`, { value, created: 1n, modified: 1n }] as const;
  });
  return readLayout(new Map(keys), { taken: "", ...manifest }, new AbortController().signal);
}

it.each([
  ["fortress-cp-1", []],
  ["no node", ["home/photos"]],
])("of two nodes that an affinity allows, %s has the folder: %j start empty", async (holder, expected) => {
  const values = ["fortress-cp-1", "fortress-cp-2"];
  const matchExpressions = [{ key: "kubernetes.io/hostname", operator: "In", values }];
  const layout = await readSnapshot({
    hostPath: { path: "/var/photos" },
    nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions }] } },
  });
  const { run, clients } = await createCastle(({ name }) => ({
    machine: {
      ServiceList: respondWith(() => ({ services: [{ id: "kubelet", state: "Running" }] })),
      List: (call: Writable) =>
        name === holder ? call.end() : call.emit("error", new Error("no such file or directory")),
    },
  }));
  const nodes = run.castle.nodes.map((node) => ({ node, state: "configured", hasSwitch: true }) as const);
  expect(
    await findEmptyClaims(run, clients, layout, { nodes, wipes: new Map(), isEmpty: new Map() }),
  ).toEqual(expected);
});

it("does not count an ephemeral volume, which is meant to start empty", async () => {
  const foreign = [{ claim: "home/photos", storageClass: "", reason: "it is deleted with its pod" }];
  const volumes = { held: [], missing: [], foreign, disks: [] };
  expect((await readSnapshot({ hostPath: { path: "/var/photos" } }, {}, { volumes })).volumes).toEqual([]);
});

const nest = (field: number, ...fields: Buffer[]) => encodeField(field, Buffer.concat(fields));

/** @param created seconds since 1970, below 128 */
function encodeNode(name: string, created: number, ready: string): Buffer {
  const metadata = nest(1, encodeField(1, name), nest(8, Buffer.of(8, created)));
  const status = nest(3, nest(4, encodeField(1, "Ready"), encodeField(2, ready)));
  return Buffer.concat([Buffer.from("k8s\0"), nest(2, metadata, status)]);
}

it("a snapshot shows which of Longhorn's replicas were on dead or recreated Nodes", async () => {
  const disk = { diskUUID: "d", conditions: [{ type: "Ready", status: "True" }] };
  const replicas = ["intact", "dead", "recreated"].flatMap((nodeID) => [
    [
      `longhorn.io/replicas/${nodeID}`,
      { spec: { volumeName: "v", nodeID, diskID: "d", healthyAt: "1970-01-01T00:01:00Z" } },
    ],
    [`longhorn.io/nodes/${nodeID}`, { metadata: { name: nodeID }, status: { diskStatus: { disk } } }],
  ]);
  const { volumes } = await readSnapshot(
    { csi: { driver: "driver.longhorn.io", volumeHandle: "v" } },
    {
      ...Object.fromEntries(replicas),
      "minions/intact": encodeNode("intact", 1, "True"),
      "minions/dead": encodeNode("dead", 1, "Unknown"),
      "minions/recreated": encodeNode("recreated", 120, "True"),
    },
  );
  expect(volumes).toMatchObject([{ copies: [["intact"]] }]);
});
