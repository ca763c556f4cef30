import { z } from "zod";
import { runStep, type Report } from "../../../support/journal/step.ts";
import { tryPoll } from "../../../support/poll.ts";
import { HA_DELAY_MS } from "./machine-power.ts";
import type { Guest, ProxmoxQuery } from "./proxmox-client.ts";

const TasksResponse = z.array(z.object({ type: z.string(), starttime: z.number() }));

/**
 * Waits for the HA manager to carry out the stops that an interrupted command has requested. They cannot be canceled, so
 * `castle up` would otherwise find a running machine, and the manager would turn it off afterward.
 * @param timeout milliseconds
 */
export async function waitForPendingStops(
  query: ProxmoxQuery & { readonly report: Report },
  timeout: number,
): Promise<void> {
  const { castle, client, report, signal } = query;
  const start = performance.now();
  const listStopping = async () => {
    const names = [];
    const managed = (await client.machines(signal)).filter(({ haState }) => haState !== undefined);
    const hosts = managed.length === 0 ? undefined : await client.hosts(signal);
    for (const machine of managed) {
      const node = castle.nodes.find(({ vmid }) => vmid === machine.vmid);
      if (node === undefined || hosts?.get(machine.host) !== "online") continue;
      const mayBeQueued = machine.haState === "started" && performance.now() - start < HA_DELAY_MS;
      if (machine.haState === "request_stop" || (mayBeQueued && (await hasRecentStop(query, machine))))
        names.push(node.name);
    }
    return names;
  };
  const names = await listStopping();
  if (names.length === 0) return;
  const check = async () => (await listStopping()).length === 0 || undefined;
  const title = `Stopped by high availability, as requested earlier: ${names.join(", ")}`;
  await runStep(report, { id: "pending-stops", title }, async () => {
    return { incomplete: (await tryPoll(check, { interval: 1_000, timeout, signal })) === undefined };
  });
}

/** Until the manager reads a request, only the task that queued it shows it. The newest task is listed first. */
async function hasRecentStop({ client, signal }: ProxmoxQuery, { host, vmid }: Guest): Promise<boolean> {
  // Without `source`, Proxmox omits a task that is still running.
  const path = `nodes/${host}/tasks?vmid=${vmid}&limit=1&source=all`;
  const [task] = await client.get(path, TasksResponse, signal);
  return task?.type === "hastop" && Date.now() - task.starttime * 1000 < HA_DELAY_MS;
}
