import { CastleError } from "../../support/errors/castle-error.ts";
import { isFailure } from "../../support/errors/failure.ts";
import { apiAnswers } from "../../clients/kubernetes/api-probe.ts";
import type { CastleNode } from "../../spec/castle.ts";
import { API_PORT } from "../../spec/control-planes.ts";
import { poll, tryPoll } from "../../support/poll.ts";
import { machineState, runsServices } from "../../clients/talos/stage.ts";
import type { CastleRun } from "../infrastructure/castle-run.ts";
import { readMemberStatus } from "../infrastructure/etcd/membership.ts";
import type { NodeClients } from "../infrastructure/node-clients.ts";

/** `services`, `nodeReady` and `staticPods` are conditions of the Talos machine status. */
const WORKER_CHECKS = ["apid", "services", "boot", "nodeReady"] as const;
const ALL_CHECKS = [...WORKER_CHECKS, "etcd", "staticPods", "api"] as const;
export type NodeCheck = (typeof ALL_CHECKS)[number];

/** The checks that a node fails, with the reasons. */
type Failures = ReadonlyMap<NodeCheck, string>;
/** The checks that each node passes, by its name. */
export type PassedChecks = ReadonlyMap<string, readonly NodeCheck[]>;

export function listChecks({ role }: CastleNode): readonly NodeCheck[] {
  return role === "worker" ? WORKER_CHECKS : ALL_CHECKS;
}

async function findFailures(run: CastleRun, clients: NodeClients, node: CastleNode): Promise<Failures> {
  const { infrastructure, signal } = run;
  const failures = await findMachineFailures(run, clients, node);
  if (node.role === "worker" || failures.has("apid")) return failures;
  const { host, port } = await infrastructure.reach(node.address, API_PORT);
  // Checked directly, because a node may not know yet that its API server restarts.
  const [answers, member] = await Promise.all([
    apiAnswers(host, port, 2_000, signal),
    readMemberStatus(clients, node, signal),
  ]);
  if (member?.leader === undefined) failures.set("etcd", "its etcd member is not part of a quorum");
  if (!answers) failures.set("api", "its API server does not respond");
  return failures;
}

function failAll(reason: string): Map<NodeCheck, string> {
  return new Map(ALL_CHECKS.map((check) => [check, reason]));
}

async function findMachineFailures(
  { signal }: CastleRun,
  clients: NodeClients,
  node: CastleNode,
): Promise<Map<NodeCheck, string>> {
  try {
    const { stage, unmet } = await machineState(await clients.trusted(node), { signal, deadline: 3_000 });
    // Talos evaluates no conditions in other stages.
    if (!runsServices(stage)) return failAll(`its stage is ${stage}`);
    const failures = new Map<NodeCheck, string>(stage === "booting" ? [["boot", "it is booting"]] : []);
    for (const { name, reason } of unmet) {
      failures.set(ALL_CHECKS.find((check) => check === name) ?? "services", reason);
      // Until the services run, Talos does not report missing static pods, and a bootstrap request ends the boot even
      // if etcd never starts.
      if (name === "services") failures.set("staticPods", reason).set("boot", reason);
    }
    return failures;
  } catch (error) {
    if (isFailure(error)) return failAll(error.message);
    throw error;
  }
}

export async function readPassedChecks(run: CastleRun, clients: NodeClients): Promise<PassedChecks> {
  const entries = run.castle.nodes.map(async (node) => {
    const failures = await findFailures(run, clients, node);
    return [node.name, listChecks(node).filter((check) => !failures.has(check))] as const;
  });
  return new Map(await Promise.all(entries));
}

/**
 * Waits until all nodes are healthy or have stopped improving, so that nodes which are only starting do not count as
 * broken.
 * @param quietPeriod milliseconds without an improvement after which the wait ends
 */
export async function waitUntilSettled(
  run: CastleRun,
  clients: NodeClients,
  quietPeriod: number,
): Promise<PassedChecks> {
  const all = run.castle.nodes.flatMap(listChecks).length;
  let passed: PassedChecks = new Map();
  let [best, since] = [0, performance.now()];
  const check = async () => {
    passed = await readPassedChecks(run, clients);
    const count = [...passed.values()].flat().length;
    if (count > best) [best, since] = [count, performance.now()];
    return count === all || performance.now() - since >= quietPeriod ? true : undefined;
  };
  await tryPoll(check, { interval: 1_000, timeout: run.timeout, signal: run.signal });
  return passed;
}

interface HealthWait {
  /** The checks that a node has to pass; all by default. */
  readonly required?: (node: CastleNode) => readonly NodeCheck[];
  /** Milliseconds for which they must pass continuously. */
  readonly stablePeriod: number;
  /** The step that shows the progress. */
  readonly step?: string;
  readonly hint?: string;
}

/** @throws CastleError lifecycle/timed-out with the checks that still fail */
export async function waitForChecks(
  run: CastleRun,
  clients: NodeClients,
  { required = listChecks, stablePeriod, step, hint = "castle status" }: HealthWait,
): Promise<void> {
  const describe = async (node: CastleNode) => {
    const checks = required(node);
    if (checks.length === 0) return [];
    const failures = await findFailures(run, clients, node);
    const reasons = new Set(checks.flatMap((check) => failures.get(check) ?? []));
    return reasons.size === 0 ? [] : [`${node.name}: ${[...reasons].join(", ")}`];
  };
  let last = "";
  let since = performance.now();
  await poll(
    async () => {
      const message = (await Promise.all(run.castle.nodes.map(describe))).flat().join("; ");
      if (message === "") return performance.now() - since >= stablePeriod ? true : undefined;
      if (step !== undefined && message !== last) run.report({ type: "progress", id: step, message });
      [last, since] = [message, performance.now()];
      return undefined;
    },
    {
      interval: 500,
      timeout: run.timeout,
      signal: run.signal,
      onTimeout: () =>
        new CastleError("lifecycle/timed-out", {
          message: `The cluster did not become healthy again within ${run.timeout / 1000} s: ${last}`,
          hint: `${hint}; the remaining nodes were not changed`,
        }),
    },
  );
}
