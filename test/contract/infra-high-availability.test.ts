import { expect, it, vi } from "vitest";
import { NODE, startOneMachine, TAGS } from "./hypervisor/one-machine.ts";

const { vmid, name } = NODE;

async function startManaged(...settings: Parameters<typeof startOneMachine>) {
  const world = await startOneMachine(...settings);
  world.managed.add(vmid);
  return { ...world, readState: () => [world.machine.power, world.datacenter.highAvailability.state(vmid)] };
}

it("asks Talos after the HA manager has read the request, and before it asks the guest agent", async () => {
  const { lab, power, shutdown, machine, readState } = await startManaged({
    timing: { managerInterval: 2_000 },
  });
  lab.editAsRoot(vmid, { agent: "1" });
  const askAgent = vi.spyOn(lab.driver, "shutdown");
  await power.off(NODE, shutdown);
  expect(askAgent).not.toHaveBeenCalled();
  expect([...readState(), machine.starts]).toEqual(["stopped", "stopped", 1]);
});

it("keeps the manager from starting a machine that is already off", async () => {
  const { power, shutdown, readState } = await startManaged({ timing: { managerInterval: 1_000 } });
  await shutdown.askGuest();
  await power.off(NODE, shutdown);
  expect(readState()).toEqual(["stopped", "stopped"]);
});

it("subtracts the manager's two rounds from the timeout", async () => {
  const { lab, power } = await startManaged();
  const shutDown = vi.spyOn(lab.driver, "shutdown");
  await power.off(NODE, { askGuest: () => Promise.resolve(), timeout: 106_000 });
  expect(shutDown.mock.calls[0]?.[1]).toBeLessThan(106_000 - 20_000);
});

it("reports a guest that outlasts the timeout as forced off", async () => {
  const { lab, power, datacenter } = await startManaged();
  const state = vi.spyOn(datacenter.highAvailability, "state");
  lab.driver.slowness = vi.waitUntil(
    () => state.mock.results.filter(({ value }) => value === "request_stop").length > 12,
    60_000,
  );
  expect(await power.off(NODE, { askGuest: () => Promise.resolve(), timeout: 1_000 })).toBe(false);
});

it("stops a machine that the manager recovers from a lost host, or fails", async () => {
  const { power, shutdown, offline, readState } = await startManaged();
  offline.add("pve1");
  await expect(power.off(NODE, { ...shutdown, timeout: 0 })).rejects.toMatchObject({
    code: "infra/machine-running",
    hint: expect.stringContaining(`ha-manager set vm:${vmid} --state stopped`),
  });
  await power.off(NODE, shutdown);
  expect(readState()).toEqual(["stopped", "stopped"]);
});

it("without a quorum, asks the guest, and does not wait for a recovery", async () => {
  const { power, shutdown, offline, machine } = await startManaged();
  offline.add("pve2").add("pve3");
  expect([await power.off(NODE, shutdown), machine.power]).toEqual([true, "stopped"]);
  await expect(power.on(NODE, new AbortController().signal)).rejects.toMatchObject({
    code: "infra/no-quorum",
  });
  offline.delete("pve2");
  offline.add("pve1");
  await expect(power.off(NODE, shutdown)).rejects.toMatchObject({ code: "infra/host-offline" });
});

it("reports a tag that cannot be written without a quorum", async () => {
  const { power, offline, specify } = await startManaged();
  offline.add("pve2").add("pve3");
  await expect(power.setMaintenance(specify(NODE), NODE, true)).rejects.toMatchObject({
    code: "infra/no-quorum",
  });
});

it("remembers the host in maintenance after the manager has moved the machine", async () => {
  const { lab, provider, power, shutdown, offline, specify } = await startManaged();
  const run = specify(NODE);
  await power.setMaintenance(run, NODE, true);
  await power.off(NODE, shutdown);
  offline.add("pve1");
  await vi.waitUntil(async () => (await provider.list(run))[0]?.host === "pve2", 30_000);
  expect(await power.listMaintenance(run)).toMatchObject([{ name, host: "pve1" }]);
  expect(await provider.readUsage?.(NODE, run.signal)).toMatchObject({ power: "stopped" });
  await power.setMaintenance(run, NODE, false);
  expect(await provider.list(run)).toMatchObject([{ tags: TAGS.split(";") }]);
  lab.editAsRoot(vmid, { tags: `${TAGS};castle.maintenance` });
  expect(await power.listMaintenance(run)).toMatchObject([{ name, host: "pve2" }]);
});

it("marks a machine if the host's tag is not allowed, and lists every machine of a lost host", async () => {
  const { lab, power, offline, specify } = await startOneMachine({
    registeredTags: ["castle.maintenance.pve1"],
  });
  await lab.machine(900, "pve1", { tags: TAGS });
  const run = specify(NODE, { ...NODE, name: "second", vmid: 900 });
  await power.setMaintenance(run, NODE, true);
  offline.add("pve1");
  await expect(power.setMaintenance(run, NODE, false)).rejects.toMatchObject({
    hint: expect.stringMatching(new RegExp(`${vmid}.conf\n.*900.conf`)),
  });
});
