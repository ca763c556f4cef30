import { parseQuantity } from "../../../manifests/read/schema/formats.ts";
import type { KubernetesApi } from "../../../clients/kubernetes/api.ts";
import { Nodes } from "../../../clients/kubernetes/model/core.ts";
import { list } from "../../../clients/kubernetes/model/read.ts";
import { controlPlanes } from "../../../spec/control-planes.ts";
import { readCredentials } from "../../../clients/talos/talosconfig.ts";
import { chooseMemoryRequest, describeLowMemory } from "./memory.ts";
import { readScheduleStatus } from "./status.ts";
import type { CastleRun } from "../../infrastructure/castle-run.ts";
import { NodeClients } from "../../infrastructure/node-clients.ts";
import { listMembers } from "../take/read-etcd.ts";

type MemoryRun = Pick<CastleRun, "castle" | "infrastructure" | "store" | "report" | "signal">;

/** The MiB for the CronJob's pod. If etcd's size is unknown, the request stays as it is. */
export async function planMemoryRequest(run: MemoryRun, api: KubernetesApi): Promise<number> {
  const { report, signal } = run;
  const [sizes, nodes] = await Promise.all([readDatabaseSizes(run), list(api, Nodes, { signal })]);
  const installed = sizes.length > 0 ? undefined : (await readScheduleStatus(api, signal))?.memoryMib;
  if (installed !== undefined) return installed;
  const databaseBytes = Math.max(0, ...sizes);
  const largest = Math.max(
    0,
    ...nodes.map(({ status }) => parseQuantity(status.allocatable?.memory) || Infinity),
  );
  const request = chooseMemoryRequest(databaseBytes, largest);
  const low = describeLowMemory(request, databaseBytes);
  if (low !== undefined) report({ type: "warning", ...low });
  return request;
}

async function readDatabaseSizes(run: MemoryRun): Promise<readonly number[]> {
  const talosconfig = await run.store.get("talosconfig");
  if (talosconfig === undefined) return [];
  const clients = new NodeClients(run, readCredentials(talosconfig));
  const members = await listMembers(controlPlanes(run.castle), clients, run.signal).finally(() =>
    clients.close(),
  );
  return members.map(({ size }) => size);
}
