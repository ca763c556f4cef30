import { CastleError } from "../../support/errors/castle-error.ts";
import type { StepResult } from "../../support/journal/step.ts";
import type { CastleNode } from "../../spec/castle.ts";
import { controlPlanes } from "../../spec/control-planes.ts";
import { activeConfig } from "../../clients/talos/active-config.ts";
import { type Applied, applyConfig } from "../../clients/talos/machine.ts";
import { getService, restartService } from "../../clients/talos/services.ts";
import type { CastleRun } from "../infrastructure/castle-run.ts";
import { listCordoned, uncordonNode } from "./drain/cordon.ts";
import { drainAndRestart } from "./drain/take-down.ts";
import { withApiRetry } from "../infrastructure/cluster-access.ts";
import { assertInterruptible } from "../infrastructure/etcd/quorum-guard.ts";
import { assertMachineRestartable } from "../infrastructure/machines.ts";
import { type NodeClients, prepareOwnershipQuery } from "../infrastructure/node-clients.ts";
import { openApiWithout, withDirectApi } from "../infrastructure/direct-api.ts";
import { compareConfigs } from "./config-diff.ts";
import type { NodeChange } from "./node-change.ts";
import { type NodeCheck, readPassedChecks, waitForChecks } from "./node-health.ts";
import { restartMachine } from "./restart-machine.ts";
import type { KubernetesApi } from "../../clients/kubernetes/api.ts";
import { setTimeout as delay } from "node:timers/promises";
import { ignoreFailure } from "../../support/errors/failure.ts";
import { tryPoll } from "../../support/poll.ts";
import type { Secret } from "../../support/secret.ts";
import { queryOwnership } from "../../clients/talos/node-ownership.ts";

/** Talos restarts services a moment after it has accepted a change. */
const STABLE_PERIOD_MS = 4_000;
/** Milliseconds for Talos to stop its pods and etcd. */
export const SHUTDOWN_TIMEOUT_MS = 180_000;

export interface ChangeContext {
  readonly run: CastleRun;
  readonly clients: NodeClients;
  /** Milliseconds for which the nodes must be as healthy as before; 4 000 by default. */
  readonly stablePeriod?: number;
  /** Stores a current kubeconfig. Called only while the Kubernetes API works. */
  readonly beforeDrain?: () => Promise<unknown>;
  /** For a node that is less healthy afterward; by default, to correct castle.yaml. */
  readonly hint?: string;
}

/**
 * Applies a change to one node, and waits until every node passes the checks that it passed before.
 * @param step the id of the step that shows the progress
 */
export async function changeNode(
  context: ChangeContext,
  node: CastleNode,
  change: NodeChange,
  step: string,
): Promise<StepResult | undefined> {
  const { run, clients, stablePeriod = STABLE_PERIOD_MS } = context;
  const before = await readPassedChecks(run, clients);
  const passed = ({ name }: CastleNode) => before.get(name) ?? [];
  const voters = controlPlanes(run.castle).filter((plane) => passed(plane).includes("etcd"));
  let isWarned = !change.restarts;
  const assertAllowed = async () => {
    if (change.restarts) await assertMachineRestartable(run, node);
    const outage = await guardQuorum(context, node, voters.length > 0);
    if (outage === undefined || isWarned) return;
    isWarned = true;
    run.report({ type: "warning", message: `${node.name}: ${outage}` });
  };
  const verify = async () => {
    // Other nodes' static pods do not count: for some seconds after a kubelet starts, Talos reports no failing one.
    const required = (other: CastleNode): readonly NodeCheck[] =>
      other.name === node.name
        ? ["apid", ...passed(other)]
        : passed(other).filter((check) => check !== "staticPods");
    const hint =
      context.hint ??
      `the change was applied to ${node.name}: revert or correct it in castle.yaml and run castle up; castle doctor shows the cause`;
    await waitForChecks(run, clients, { required, stablePeriod, step, hint });
    await assertApplied(context, node, change);
  };
  if (!change.restarts) {
    await assertAllowed();
    await sendConfig(context, node, change);
    await verify();
    if (await retryStaticPods(context, node, passed(node))) await verify();
    return undefined;
  }
  const servers = voters.filter((plane) => passed(plane).includes("api"));
  const api = await openDrainApi(context, node, servers);
  await drainAndRestart({ run, clients, api }, { node, command: "up", assertAllowed }, async () => {
    await sendConfig(context, node, change);
    run.report({ type: "progress", id: step, message: "restarting" });
    await restartMachine(run, clients, node, { guestAgent: change.guestAgent, timeout: SHUTDOWN_TIMEOUT_MS });
    await verify();
  }).finally(() => api?.close());
  return api === undefined ? { detail: "not drained: the Kubernetes API was not available" } : undefined;
}

/**
 * @returns why the API will be unavailable, if it will
 * @throws CastleError lifecycle/quorum
 */
async function guardQuorum(
  { run, clients }: ChangeContext,
  node: CastleNode,
  hadQuorum: boolean,
): Promise<string | undefined> {
  if (!hadQuorum && node.role === "controlplane") {
    // A missing response proves nothing: the node itself must report that its etcd is down.
    const etcd = await getService(await clients.trusted(node), "etcd", { signal: run.signal });
    if (etcd?.health !== "healthy") return undefined;
  }
  const assessed = await assertInterruptible(run, clients, node, `Restarting services on ${node.name}`);
  return assessed?.verdict === "outage" ? assessed.reason : undefined;
}

/** @param servers the control planes whose Kubernetes API works */
async function openDrainApi(
  { run, beforeDrain }: ChangeContext,
  node: CastleNode,
  servers: readonly CastleNode[],
): Promise<KubernetesApi | undefined> {
  if (servers.length === 0) return undefined;
  await beforeDrain?.();
  if ((await run.store.get("kubeconfig")) === undefined) return undefined;
  await uncordonLeftovers(run, servers, node);
  return openApiWithout(run, node, servers);
}

/** Uncordons the nodes that an interrupted run has cordoned. @param next stays cordoned, because it is drained next */
export async function uncordonLeftovers(
  run: CastleRun,
  servers = controlPlanes(run.castle),
  next?: CastleNode,
): Promise<void> {
  await withDirectApi(run, servers, (api) =>
    withApiRetry(run, async () => {
      for (const name of await listCordoned(api, run.signal))
        if (name !== next?.name) await uncordonNode(api, name, run.signal);
    }),
  );
}

/**
 * Never in the Talos mode AUTO, in which it reboots by itself before 1.14. A staged configuration is not active until
 * the node has booted, so the run after an interrupted one still sees that the restart is due.
 */
async function sendConfig(
  context: ChangeContext,
  node: CastleNode,
  { config, restarts }: NodeChange,
): Promise<void> {
  if (config === undefined) return;
  const {
    run: { report, signal },
    clients,
    stablePeriod = STABLE_PERIOD_MS,
  } = context;
  const { warnings } = restarts
    ? await applyConfig(await clients.trusted(node), config, { mode: "STAGED", signal })
    : await tryConfig(context, node, config, stablePeriod);
  for (const message of warnings) report({ type: "warning", message: `${node.name}: ${message}` });
}

/**
 * The kubelet waits up to five minutes before it pulls the image of a failing static pod again, unless it restarts.
 * @returns whether it was restarted
 */
async function retryStaticPods(
  { clients }: ChangeContext,
  node: CastleNode,
  passed: readonly NodeCheck[],
): Promise<boolean> {
  if (!passed.includes("api") || !passed.includes("services") || passed.includes("staticPods")) return false;
  // Without the run's signal: the kubelet stays off if the call is cut short.
  await restartService(await clients.trusted(node), "kubelet", { deadline: SHUTDOWN_TIMEOUT_MS });
  return true;
}

/** An accepted configuration may still not take effect: then the next node must not get it. */
async function assertApplied(
  { run: { signal }, clients }: ChangeContext,
  node: CastleNode,
  { config }: NodeChange,
): Promise<void> {
  if (config === undefined) return;
  const active = await activeConfig(await clients.trusted(node), { signal });
  const paths = compareConfigs(active ?? "", config.reveal()).map(({ path }) => path);
  if (paths.length === 0) return;
  throw new CastleError("lifecycle/not-applied", {
    message: `${node.name} accepted its machine configuration but is running a different one: ${paths.join(", ")} differ`,
    hint: `castle talosctl -- -n ${node.name} dmesg shows why; the remaining nodes were not changed`,
    details: { node: node.name, paths },
  });
}

/** After this time, Talos reverts a configuration that was not confirmed. */
const TRY_TIMEOUT_MS = 45_000;
/** Leaves time for the confirmation. */
const ANSWER_TIMEOUT_MS = 25_000;

/**
 * Applies a configuration in Talos' try mode, and confirms it only if the node still accepts new connections: a
 * firewall lets the open ones continue.
 * @param settlePeriod milliseconds for the configuration to take effect
 * @throws CastleError lifecycle/not-applied
 */
async function tryConfig(
  { run, clients }: { readonly run: CastleRun; readonly clients: NodeClients },
  node: CastleNode,
  config: Secret,
  settlePeriod: number,
): Promise<Applied> {
  const { name } = node;
  const { signal } = run;
  const client = await clients.trusted(node);
  const query = await prepareOwnershipQuery(clients, node, signal);
  const respond = async () => (await queryOwnership(query)).kind === "ours" || undefined;
  // apid restarts after some changes.
  const confirm = async () =>
    (await respond()) && applyConfig(client, config, { mode: "NO_REBOOT", signal }).catch(ignoreFailure);
  await applyConfig(client, config, { mode: "TRY", tryTimeout: TRY_TIMEOUT_MS, signal });
  await delay(settlePeriod, undefined, { signal });
  const applied = await tryPoll(confirm, { interval: 500, timeout: ANSWER_TIMEOUT_MS, signal });
  if (applied !== undefined) return applied;
  run.report({
    type: "warning",
    message: `${name} does not respond with the change; waiting for Talos to revert it`,
  });
  const isBack = await tryPoll(respond, { interval: 1_000, timeout: TRY_TIMEOUT_MS + run.timeout, signal });
  throw new CastleError("lifecycle/not-applied", {
    message: `The change cut castle off from ${name}, so it was not saved. ${isBack ? "The node runs its previous configuration again" : "The node still does not respond; a restart brings back its previous configuration"}`,
    hint: "correct castle.yaml and run castle up: a firewall must allow TCP port 50000 from this machine. The remaining nodes were not changed",
    details: { node: name, reverted: isBack === true },
  });
}
