import { z } from "zod";
import type { CastleNode } from "../../../spec/castle.ts";
import type { CallSettings, TalosClient } from "../../../clients/talos/client.ts";
import { measureSkew } from "../../../clients/talos/clock.ts";
import { etcdAlarms, etcdMembers, etcdStatus } from "../../../clients/talos/etcd.ts";
import { alarmsRaisedBy } from "../../../clients/talos/etcd-alarm.ts";
import { readDiskSpace } from "../../../clients/talos/free-space.ts";
import {
  addressStatuses,
  diagnostics,
  staticPodStatuses,
  timeStatuses,
  volumeStatuses,
} from "../../../clients/talos/kinds.ts";
import { getVersion } from "../../../clients/talos/machine.ts";
import { getTotalMemory } from "../../../clients/talos/memory.ts";
import { readNeighborTable } from "../../../clients/talos/neighbors.ts";
import { getResource, listResources } from "../../../clients/talos/resources.ts";
import { listServices } from "../../../clients/talos/services.ts";
import { listeningSockets } from "../../../clients/talos/sockets.ts";
import { machineState } from "../../../clients/talos/stage.ts";
import { DISK_PATH } from "../../../formats/cluster/data-disk.ts";
import type { EtcdExamination, NodeExamination, NodeState } from "../examination.ts";
import { isFailure, ignoreFailure } from "../../../support/errors/failure.ts";
import { serviceLog } from "../../../clients/talos/logs.ts";
import { parseJson } from "../../../support/json.ts";

export interface ExamineSettings extends CallSettings {
  /** Also reads sockets, neighbor tables and logs, which only the doctor needs. */
  readonly thorough: boolean;
}

/** Queries one node's Talos API in parallel. */
export async function examineNode(
  node: CastleNode,
  client: TalosClient,
  settings: ExamineSettings,
): Promise<NodeExamination> {
  try {
    // One call first: an unreachable node costs one timeout, not a dozen.
    const running = await getVersion(client, settings);
    const [state, etcd, dataDisk] = await Promise.all([
      readNodeState(client, settings),
      node.role === "controlplane" ? examineEtcd(client, settings).catch(ignoreFailure) : undefined,
      node.storage &&
        readDiskSpace(client, DISK_PATH, settings).then(
          (space) => space ?? ("not mounted" as const),
          ignoreFailure,
        ),
    ]);
    return { node, talos: running.talos, ...state, etcd, dataDisk };
  } catch (error) {
    if (isFailure(error)) {
      return { node, unreachable: error.message };
    }
    throw error;
  }
}

async function readNodeState(
  client: TalosClient,
  { thorough, ...settings }: ExamineSettings,
): Promise<Omit<NodeState, "talos" | "etcd">> {
  const [state, running, addresses, warnings, pods, memory, volume, time, skew, neighbours, sockets] =
    await Promise.all([
      machineState(client, settings),
      listServices(client, settings),
      listResources(client, addressStatuses, settings),
      listResources(client, diagnostics, settings),
      listResources(client, staticPodStatuses, settings),
      getTotalMemory(client, settings).catch(ignoreFailure),
      getResource(client, volumeStatuses, "EPHEMERAL", settings).catch(ignoreFailure),
      getResource(client, timeStatuses, "node", settings).catch(ignoreFailure),
      measureSkew(client, settings).catch(ignoreFailure),
      thorough ? readNeighborTable(client, settings).catch(ignoreFailure) : undefined,
      thorough ? listeningSockets(client, settings).catch(ignoreFailure) : undefined,
    ]);
  return {
    state,
    services: running,
    addresses: addresses.map(({ spec }) => spec.address.split("/")[0] ?? ""),
    diagnostics: warnings.map(({ id, spec }) => ({ id, message: spec.message })),
    staticPods: pods.map(({ id, spec }) => ({
      id,
      ready: spec.conditions.some(({ type, status }) => type === "Ready" && status === "True"),
    })),
    memory,
    disk: mebibytes(volume?.spec.size),
    clock: toClockState(time?.spec),
    skew,
    neighbours,
    sockets,
  };
}

function mebibytes(bytes: number | undefined): number | undefined {
  return bytes === undefined || bytes === 0 ? undefined : Math.floor(bytes / 1024 ** 2);
}

function toClockState(time: { synced: boolean; syncDisabled: boolean } | undefined): NodeState["clock"] {
  if (time === undefined || time.syncDisabled) return "off";
  return time.synced ? "synchronized" : "not synchronized";
}

/** Fails if etcd does not respond. The service state shows why. */
async function examineEtcd(
  client: TalosClient,
  { thorough, ...settings }: ExamineSettings,
): Promise<EtcdExamination> {
  const [status, members, alarms, slow] = await Promise.all([
    etcdStatus(client, settings),
    etcdMembers(client, { ...settings, local: true }),
    etcdAlarms(client, settings),
    thorough ? readSlowDiskLines(client, settings).catch(ignoreFailure) : undefined,
  ]);
  return { status, members, alarms: alarmsRaisedBy(status, alarms), slow: slow ?? [] };
}

/** How many log lines are read, and how long their messages stay relevant. */
const MAX_LOG_LINES = 200;
const RECENT_MS = 5 * 60_000;

/** Slow-disk warnings, from server/storage/wal and etcdserver/raft.go in etcd v3.6. */
const SLOW_DISK_MESSAGE = /^slow fdatasync|^leader failed to send out heartbeat on time; took too long/;

const lineShape = z.object({
  ts: z.string(),
  msg: z.string(),
  took: z.string().optional(),
  "expected-duration": z.string().optional(),
  "exceeded-duration": z.string().optional(),
});

/**
 * Reads a member's recent slow-disk warnings.
 * @throws CastleError talos/…
 */
async function readSlowDiskLines(client: TalosClient, settings: CallSettings): Promise<readonly string[]> {
  const found: string[] = [];
  const since = Date.now() - RECENT_MS;
  for await (const line of serviceLog(client, "etcd", { ...settings, tail: MAX_LOG_LINES })) {
    // Talos may put a prefix before etcd's JSON.
    const entry = lineShape.safeParse(parseJson(line.slice(Math.max(0, line.indexOf("{"))))).data;
    if (entry === undefined || !SLOW_DISK_MESSAGE.test(entry.msg) || Date.parse(entry.ts) < since) continue;
    const took = entry.took ?? entry["exceeded-duration"];
    found.push(`${entry.ts} ${entry.msg}${took === undefined ? "" : ` (${took})`}`);
  }
  return found;
}
