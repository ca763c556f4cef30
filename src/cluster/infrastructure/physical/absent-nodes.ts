import { CastleError } from "../../../support/errors/castle-error.ts";
import { Nodes } from "../../../clients/kubernetes/model/core.ts";
import type { CastleNode } from "../../../spec/castle.ts";
import { listWorkloadNodes } from "../../../spec/workload-nodes.ts";
import { queryOwnershipWithRetry } from "../../../clients/talos/node-ownership.ts";
import { queryRunningCluster } from "../cluster-access.ts";
import { NodeClients, prepareOwnershipQuery } from "../node-clients.ts";
import { adviseBoot } from "./installer.ts";
import { list } from "../../../clients/kubernetes/model/read.ts";
import type { PhysicalRun } from "./physical-run.ts";

/* castle cannot switch a physical machine on, so `up` goes on without a physical worker that does not respond. */

type Run = Pick<PhysicalRun, "castle" | "absentNodes">;

/** Milliseconds for a worker to get its certificate from control planes that have just started. */
const RESPONSE_TIMEOUT_MS = 30_000;

/** Waits for a physical worker, and records it as absent if it stays unreachable and the cluster can do without it. */
export async function markIfAbsent(
  run: PhysicalRun,
  clients: NodeClients,
  node: CastleNode,
): Promise<boolean> {
  const { absentNodes, signal } = run;
  const { name, role } = node;
  const { power } = await run.infrastructure.provider(node);
  if (absentNodes === undefined || power !== undefined || role !== "worker") return false;
  const query = await prepareOwnershipQuery(clients, node, signal);
  const { kind } = await queryOwnershipWithRetry(query, Math.min(run.timeout, RESPONSE_TIMEOUT_MS));
  const [first, second] = listWorkloadNodes(omitAbsent(run).castle);
  const isLastForPods = first?.name === name && second === undefined;
  if (kind !== "silent" || isLastForPods) return false;
  absentNodes.add(name);
  return true;
}

/** Returns the run without the absent nodes. Use it only for waits: manifests must not depend on which machines are on. */
export function omitAbsent<Original extends Run>(run: Original): Original {
  const nodes = run.castle.nodes.filter(({ name }) => run.absentNodes?.has(name) !== true);
  return { ...run, castle: { ...run.castle, nodes } };
}

/** An absent worker is accepted if it has a Node. @throws CastleError talos/unreachable if one has never joined */
export async function assertAbsentHaveJoined(run: PhysicalRun): Promise<void> {
  const absent = run.castle.nodes.filter(({ name }) => run.absentNodes?.has(name) === true);
  const names = [...(run.absentNodes ?? [])];
  if (names.length === 0) return;
  const registered = await queryRunningCluster(run, (api, signal) => list(api, Nodes, { signal }));
  const missing = names.filter((name) => registered?.every(({ metadata }) => metadata.name !== name));
  if (missing.length === 0) return;
  const advice = absent
    .filter(({ name }) => missing.includes(name))
    .map((node) => adviseBoot(run.castle, node));
  throw new CastleError("talos/unreachable", {
    message: `The cluster is up without ${missing.join(", ")}, which did not respond`,
    hint: `${advice.join("; ") || "boot it into maintenance mode"}; then run castle up`,
    details: { nodes: missing },
  });
}
