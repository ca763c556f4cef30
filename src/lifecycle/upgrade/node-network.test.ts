import { expect, test } from "vitest";
import { waitForNodeNetwork } from "./node-network.ts";

function wait(containerID: string, ready: string): Promise<void> {
  const spec = { hostNetwork: true, volumes: [{ hostPath: { path: "/etc/cni/net.d" } }] };
  const status = { conditions: [{ type: "Ready", status: ready }], containerStatuses: [{ containerID }] };
  const call = () => Promise.resolve({ status: 200, body: { items: [{ spec, status }] }, warnings: [] });
  return waitForNodeNetwork({ signal: new AbortController().signal, timeout: 0 }, { call }, "db-1", ["old"]);
}

test("only a ready agent of the new boot ends the wait", async () => {
  await expect(wait("old", "True")).rejects.toThrow("db-1 has restarted, but its pod network is not ready");
  await expect(wait("new", "False")).rejects.toMatchObject({ code: "lifecycle/upgrade-failed" });
  await expect(wait("new", "True")).resolves.toBeUndefined();
});
