import { expect, test } from "vitest";
import { waitForNodeNetwork } from "./node-network.ts";

function wait(containerID: string, ready: string, command: "up" | "upgrade" = "upgrade"): Promise<void> {
  const spec = { hostNetwork: true, volumes: [{ hostPath: { path: "/etc/cni/net.d" } }] };
  const status = { conditions: [{ type: "Ready", status: ready }], containerStatuses: [{ containerID }] };
  const call = () => Promise.resolve({ status: 200, body: { items: [{ spec, status }] }, warnings: [] });
  const run = { signal: new AbortController().signal, timeout: 0 };
  return waitForNodeNetwork(run, { call }, { node: "db-1", before: ["old"], command });
}

test("the wait for the pod network ends only when a CNI pod from the new boot is ready", async () => {
  await expect(wait("old", "True")).rejects.toThrow("db-1 has restarted, but its pod network is not ready");
  await expect(wait("new", "False")).rejects.toMatchObject({ code: "lifecycle/upgrade-failed" });
  await expect(wait("new", "False", "up")).rejects.toMatchObject({ code: "lifecycle/timed-out" });
  await expect(wait("new", "True")).resolves.toBeUndefined();
});
