import { controlPlanes } from "../../spec/control-planes.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { poll } from "../../support/poll.ts";
import type { CastleNode } from "../../spec/castle.ts";
import { etcdHasData } from "../../clients/talos/etcd.ts";
import { etcdRecover } from "../../clients/talos/etcd-snapshot.ts";
import { bootstrap } from "../../clients/talos/machine.ts";
import { getService } from "../../clients/talos/services.ts";
import { assertNothingUnfinished, markRestoreProgress } from "../infrastructure/ledger/unfinished.ts";
import type { NodeClients } from "../infrastructure/node-clients.ts";
import { ignoreFailure } from "../../support/errors/failure.ts";
import type { TalosClient } from "../../clients/talos/client.ts";
import { volumeStatuses } from "../../clients/talos/kinds.ts";
import { listResources } from "../../clients/talos/resources.ts";
import type { RestoringRun } from "../infrastructure/restoring-run.ts";
import { confirmEmptyEtcd } from "./lost-etcd.ts";

/** Errors that a node may return while it starts its services with a new configuration. */
const STARTUP_ERRORS = new Set(["talos/not-ready", "talos/unreachable", "talos/refused"]);

/** Records whether the control planes were new before the first of them was configured. */
export class FoundControlPlanes {
  /** Resolves to false as soon as one of them is already configured for this cluster. */
  readonly areAllNew: Promise<boolean>;
  readonly #missing: Set<string>;
  #settle: (areAllNew: boolean) => void = () => {};

  constructor(castle: RestoringRun["castle"]) {
    this.#missing = new Set(controlPlanes(castle).map(({ name }) => name));
    this.areAllNew = new Promise((resolve) => {
      this.#settle = resolve;
    });
  }

  readonly add = ({ name, role }: CastleNode, found: "ours" | "new"): void => {
    if (role === "worker") return;
    if (found === "ours") this.#settle(false);
    this.#missing.delete(name);
    if (this.#missing.size === 0) this.#settle(true);
  };
}

export type BootstrapOutcome = "bootstrapped" | "already-bootstrapped";

/**
 * Bootstraps etcd on the first control plane, once in a cluster's life. It never does so if etcd has data on any
 * control plane, because a second bootstrap would create a second cluster. It always uses the same node, because Talos
 * accepts a repeated bootstrap until etcd has data.
 * @throws CastleError lifecycle/unfinished if a restore was interrupted, which needs its backup's data
 * @param fresh whether this run found all control planes new, so that none can have data
 */
export async function bootstrapOnce(
  run: RestoringRun,
  clients: NodeClients,
  fresh: boolean,
): Promise<BootstrapOutcome> {
  const planes = controlPlanes(run.castle);
  const [first] = planes;
  if (first === undefined) throw new Error("expected at least one control plane");
  if (!fresh && (await anyMemberRuns(run, clients, planes))) {
    if (run.snapshot !== undefined) throw etcdHasDataError(run);
    return "already-bootstrapped";
  }
  const { signal, snapshot } = run;
  if (snapshot === undefined) {
    await assertNothingUnfinished(run, ({ verb }) => verb !== "restore");
    await confirmEmptyEtcd(run);
  }
  const client = await clients.trusted(first);
  const explain = watchVolumes(run, first, client);
  if (snapshot !== undefined) {
    const upload = () => etcdRecover(client, snapshot, { signal }).then(() => true, explain);
    await retryWhileStarting(run, first.name, upload);
  }
  const outcome = await retryWhileStarting(run, first.name, () =>
    bootstrap(client, { recover: snapshot !== undefined, signal }).catch(explain),
  );
  if (snapshot !== undefined) await markRestoreProgress(run, "etcd");
  return outcome;
}

const VOLUME_CHECK_INTERVAL_MS = 5_000;

/**
 * Talos refuses a snapshot and a bootstrap until etcd's volume is mounted, without giving that reason.
 * @returns a function that reports the volumes that have failed, and rethrows an error with them
 */
function watchVolumes({ report, signal }: RestoringRun, { name }: CastleNode, client: TalosClient) {
  let [checkedAt, failures] = [Number.NEGATIVE_INFINITY, ""];
  const listVolumes = () => listResources(client, volumeStatuses, { signal }).catch(ignoreFailure);
  return async (error: unknown): Promise<never> => {
    if (!(error instanceof CastleError) || error.code !== "talos/not-ready") throw error;
    if (performance.now() - checkedAt > VOLUME_CHECK_INTERVAL_MS) {
      failures = ((await listVolumes()) ?? [])
        .flatMap(({ id, spec }) => (spec.errorMessage ? [`volume ${id}: ${spec.errorMessage}`] : []))
        .join("; ");
      checkedAt = performance.now();
      if (failures !== "") report({ type: "progress", id: "bootstrap", message: `${name}: ${failures}` });
    }
    throw failures === "" ? error : new CastleError(error.code, { message: failures, cause: error });
  };
}

/** Happens if a control plane has joined the former etcd, or was bootstrapped, during the restore. */
function etcdHasDataError({ castle }: RestoringRun): CastleError {
  return new CastleError("lifecycle/foreign-node", {
    message: `Cannot restore the backup: etcd of cluster ${castle.name} already has data`,
    hint: "castle restore removes etcd's data first: run it again",
  });
}

/**
 * Waits until one control plane reports that its etcd has data, or all of them that it has none. The service's state
 * alone is not enough: an etcd without data stays in Preparing until it is bootstrapped or joins, and one with data
 * passes through Preparing too.
 * @throws CastleError lifecycle/timed-out if one does not respond and no other has data: it might
 */
async function anyMemberRuns(
  run: RestoringRun,
  clients: NodeClients,
  controlPlanes: readonly CastleNode[],
): Promise<boolean> {
  const answered = new AbortController();
  const signal = AbortSignal.any([run.signal, answered.signal]);
  const hasDataOn = async (node: CastleNode): Promise<true> => {
    const client = await clients.trusted(node);
    const hasData = await retryWhileStarting({ ...run, signal }, node.name, async () => {
      const etcd = await getService(client, "etcd", { signal, deadline: 5_000 });
      if (etcd?.state === "Running") return true;
      // Before Preparing, the disk may not be mounted. Failed follows if it could not join for a long time.
      if (etcd?.state !== "Preparing" && etcd?.state !== "Failed") return undefined;
      return etcdHasData(client, { signal, deadline: 5_000 });
    });
    if (!hasData) throw new NoData();
    return true;
  };
  try {
    return await Promise.any(controlPlanes.map(hasDataOn));
  } catch (error) {
    const reasons: readonly unknown[] = error instanceof AggregateError ? error.errors : [error];
    const unknown = reasons.find((reason) => !(reason instanceof NoData));
    if (unknown === undefined) return false;
    throw unknown;
  } finally {
    answered.abort();
  }
}

class NoData extends Error {}

function retryWhileStarting<T>(
  run: RestoringRun,
  node: string,
  check: () => Promise<T | undefined>,
): Promise<T> {
  let last = "";
  return poll(
    async () => {
      try {
        return await check();
      } catch (error) {
        if (!(error instanceof CastleError) || !STARTUP_ERRORS.has(error.code)) throw error;
        last = error.message;
        return undefined;
      }
    },
    {
      interval: 100,
      timeout: run.timeout,
      signal: run.signal,
      onTimeout: () =>
        new CastleError("lifecycle/timed-out", {
          message: `etcd on ${node} was not ready within ${run.timeout / 1000} s: ${last}`,
          hint: `castle talosctl -- -n ${node} service etcd`,
        }),
    },
  );
}
