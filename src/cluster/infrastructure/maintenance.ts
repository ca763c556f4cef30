import { CastleError } from "../../support/errors/castle-error.ts";
import { ignoreFailure } from "../../support/errors/failure.ts";
import { type Node, Nodes } from "../../clients/kubernetes/model/core.ts";
import { list } from "../../clients/kubernetes/model/read.ts";
import {
  adviseEndingMaintenance,
  describeMaintenance,
  groupByHost,
  type Maintenance,
} from "../../spec/maintenance.ts";
import { listPhysical } from "../../spec/metal.ts";
import { abortAfter } from "../../support/abort-after.ts";
import { MAINTENANCE_ANNOTATION } from "../../formats/kubernetes-keys.ts";
import type { CastleRun } from "./castle-run.ts";
import { queryRunningCluster } from "./cluster-access.ts";
import { askProviders, type MachineSources } from "./providers.ts";

/*
 * Maintenance is recorded twice, so that every operator sees it: on the machine, which works without Kubernetes, and on
 * the Node, which works for a physical machine and while the host that serves the hypervisor's API is off.
 */

/** Milliseconds for a hypervisor whose host may be the one in maintenance. */
const HYPERVISOR_TIMEOUT_MS = 5_000;

/** @param readNodes called only if the providers do not know every node; undefined: the API does not respond */
export async function readMaintenance(
  sources: MachineSources,
  readNodes: () => Promise<readonly Pick<Node, "metadata">[] | undefined>,
  timeout = HYPERVISOR_TIMEOUT_MS,
): Promise<Maintenance> {
  const { castle } = sources;
  const signal = abortAfter(sources.signal, timeout);
  const machines = await askProviders({ ...sources, signal }, ({ power }, own) =>
    power?.listMaintenance(own),
  ).catch((error: unknown) => (signal.aborted && !sources.signal.aborted ? undefined : ignoreFailure(error)));
  const found = new Map(machines?.map(({ name, host }) => [name, host]));
  const unknown = machines === undefined ? castle.nodes : listPhysical(castle);
  for (const { metadata } of (unknown.length === 0 ? [] : await readNodes()) ?? []) {
    const host = metadata.annotations[MAINTENANCE_ANNOTATION];
    if (host !== undefined && unknown.some(({ name }) => name === metadata.name))
      found.set(metadata.name, host);
  }
  return found;
}

export function findMaintenance(run: MachineSources & Pick<CastleRun, "store">): Promise<Maintenance> {
  return readMaintenance(run, () => queryRunningCluster(run, (api, signal) => list(api, Nodes, { signal })));
}

/** @param action completes "castle …", and needs these nodes */
export function explainMaintenance(
  maintenance: Maintenance,
  action: string,
): { message: string; hint: string } {
  return {
    message: `${describeMaintenance(groupByHost(maintenance))}, and castle ${action} needs ${maintenance.size === 1 ? "that node" : "those nodes"}`,
    hint: adviseEndingMaintenance(groupByHost(maintenance)),
  };
}

/** @throws CastleError lifecycle/in-maintenance */
export function assertNoMaintenance(maintenance: Maintenance, action: string): void {
  if (maintenance.size === 0) return;
  const { message, hint } = explainMaintenance(maintenance, action);
  throw new CastleError("lifecycle/in-maintenance", {
    message: `${message}; nothing was changed`,
    hint,
    details: { maintenance: groupByHost(maintenance) },
  });
}
