import { expect, it } from "vitest";
import { fortress } from "../../../test/fixtures/talos/castle.ts";
import { fakeCastles } from "../../../test/fixtures/talos/fake-castle.ts";
import { HealthyNodes } from "../../../test/fixtures/talos/healthy-nodes.ts";
import { composeDashboard } from "../../features/dashboard/compose.ts";
import { NO_READINGS } from "../../features/dashboard/readings.ts";
import { readCastleStatus } from "../../cluster/examination/status/status.ts";
import type { MachinePower } from "../../clients/machines/provider.ts";
import { statusText } from "./status.run.ts";

const createCluster = fakeCastles();

/** fortress-cp-1 leads etcd and holds the VIP. All machines have been migrated to pve9. */
async function readStatus(unreachable: RegExp, power: MachinePower) {
  const healthy = new HealthyNodes(fortress, "fortress-cp-1", "");
  const { run, clients } = await createCluster((node) =>
    unreachable.test(node.name) ? undefined : healthy.answersOf(node),
  );
  const provider = {
    ...(await run.infrastructure.provider()),
    list: async () => fortress.nodes.map(({ name, vmid }) => ({ name, vmid, host: "pve9", tags: [] })),
    readPower: async () => power,
  };
  const now = new Date();
  const infrastructure = { ...run.infrastructure, provider: async () => provider };
  const status = await readCastleStatus({
    ...run,
    infrastructure,
    credentials: clients.credentials,
    kubeconfig: undefined,
    now,
  });
  const { nodes } = composeDashboard(
    fortress,
    { ...NO_READINGS, status: { value: status } },
    { events: [], charts: [], now },
  );
  return { status, text: statusText(status), card: nodes[0] };
}

it("reports etcd and the VIP as unknown if running control planes do not respond", async () => {
  const { status, text, card } = await readStatus(/cp/, "running");
  const unknown = ["fortress-cp-1", "fortress-cp-2", "fortress-cp-3"];
  expect(text).not.toMatch(/0 voters|leader none|no node holds it/);
  expect(text).toContain(`etcd: unknown; no response from ${unknown.join(", ")}`);
  expect(status).toMatchObject({ etcd: { unknown }, vip: { unknown } });
  expect(card).toMatchObject({ unknown: ["etcd", "vip"] });
});

it("counts the voters that respond as a minimum", async () => {
  const { text } = await readStatus(/cp-1/, "unknown");
  expect(text).toContain("etcd: at least 2 voters, leader unknown; no response from fortress-cp-1");
  expect(text).toContain("holder unknown; no response from fortress-cp-1");
});

it("reports none if the machines are known to be off", async () => {
  expect((await readStatus(/cp/, "stopped")).text).toMatch(/etcd: not running\n.*no node holds it/);
});

it("shows a migrated machine on its current host", async () => {
  const { status, card } = await readStatus(/./, "running");
  expect([status.nodes[0]?.host, card?.host]).toEqual(["pve9", "pve9"]);
});
