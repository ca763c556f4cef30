import { expect, it } from "vitest";
import { stringify } from "yaml";
import { fortressOnProxmox } from "../../../test/fixtures/talos/castle.ts";
import { fakeCastles, respondWith, streamMessages } from "../../../test/fixtures/talos/fake-castle.ts";
import { PowerControl } from "../infrastructure/power-control.ts";
import { wipeNode } from "./wipe-node.ts";

const createCastle = fakeCastles();
const partition = (location: string) => ({ phase: "ready", type: "partition", location });
const directory = { phase: "ready", type: "directory" };
const common = {
  META: partition("/dev/sda4"),
  STATE: partition("/dev/sda5"),
  EPHEMERAL: partition("/dev/sda6"),
  "u-data": partition("/dev/sdb9"),
  "r-ETCD": partition("/dev/sdc1"),
};

const failed = { phase: "failed", type: "partition", errorMessage: "no disks matched selector for volume" };
const waiting = { phase: "waiting", type: "partition" };

it.each([
  [["EPHEMERAL"], { ETCD: directory, LOG: directory }],
  [["ETCD", "EPHEMERAL"], { ETCD: partition("/dev/sdb1"), CRI: directory }],
  [
    ["CRI", "KUBELET", "LOG", "EPHEMERAL"],
    { CRI: partition("/dev/sdb1"), KUBELET: partition("/dev/sdb2"), LOG: partition("/dev/sdb3") },
  ],
  [["ETCD", "EPHEMERAL"], { ETCD: waiting, EPHEMERAL: waiting }],
  [["EPHEMERAL"], { ETCD: failed }],
  [[], { ETCD: failed, EPHEMERAL: waiting }],
])("a reset wipes %j and STATE, and no user volume", async (labels, volumes) => {
  const statuses = Object.entries({ ...common, ...volumes });
  const discovered = statuses.flatMap(([id, spec]) =>
    "location" in spec ? [[id, { partition_label: id }]] : [],
  );
  const requests: unknown[] = [];
  const { run, clients } = await createCastle(
    () => ({
      machine: {
        Reset: respondWith((request) => {
          requests.push(request);
          return {};
        }),
      },
      resources: {
        List: streamMessages((request) =>
          (JSON.stringify(request).includes("DiscoveredVolumes") ? discovered : statuses).map(
            ([id, spec]) => ({
              resource: { metadata: { id }, spec: { yamlSpec: stringify(spec) } },
            }),
          ),
        ),
      },
    }),
    fortressOnProxmox,
  );
  const power = new PowerControl(run);
  for (const node of run.castle.nodes.slice(0, 1)) await wipeNode({ run, clients, power }, node);
  const systemPartitionsToWipe = [...labels, "STATE"].map((label) => ({ label, wipe: true }));
  expect(requests).toMatchObject([{ systemPartitionsToWipe, userDisksToWipe: [] }]);
});
