import type { StepResult } from "../../support/journal/step.ts";
import type { CastleNode } from "../../spec/castle.ts";
import { tryPoll } from "../../support/poll.ts";
import { type MachineState, ignoreStaticPods, machineState } from "../../clients/talos/stage.ts";
import type { NodeClients } from "../infrastructure/node-clients.ts";
import { ignoreFailure } from "../../support/errors/failure.ts";
import { judgeHealth, splitByApplication } from "../examination/health.ts";
import { omitAbsent } from "../infrastructure/physical/absent-nodes.ts";
import { waitForVoters } from "../node/etcd-voters.ts";
import { type ExaminationSources, examineCastle } from "../examination/examine-castle.ts";
import { waitForChecks } from "../node/node-health.ts";
import { hasExternalIngress } from "../../manifests/platform/pool.ts";
import { NO_ADDRESS } from "../examination/checks/load-balancers.ts";
import type { UpRun } from "./up-run.ts";
import type { CheckResult } from "../examination/documents.ts";

/**
 * Waits until every node is healthy and stays so: its machine is ready, and on a control plane the API responds on the
 * node's own address.
 * @param stablePeriod milliseconds for which all nodes must be healthy continuously
 */
export async function waitForHealthyNodes(
  run: UpRun,
  clients: NodeClients,
  stablePeriod: number,
): Promise<void> {
  await waitForChecks(run, clients, { stablePeriod });
  await waitForVoters(run, clients);
}

/** @throws CastleError talos/… if it does not respond */
async function readMachine(
  { signal }: Pick<UpRun, "signal">,
  clients: NodeClients,
  node: CastleNode,
): Promise<MachineState> {
  return machineState(await clients.trusted(node), { signal, deadline: 3_000 });
}

function describeUnready({ name }: CastleNode, { stage, ready, unmet }: MachineState): string | undefined {
  if (stage === "running" && ready) return undefined;
  return `${name} is ${stage}${unmet.length === 0 ? "" : ` (${unmet.map((one) => one.name).join(", ")})`}`;
}

/**
 * The checks of `castle health` that pass on their own some time after `castle up`. The others need a decision by the
 * user, such as more memory or a backup, so waiting for them would be useless.
 */
export const SELF_HEALING_CHECKS: ReadonlySet<string> = new Set([
  "apid-ready",
  "boot-finished",
  "etcd-healthy",
  "etcd-members",
  "vip-holder",
  "kubelet-healthy",
  "static-pods",
  "nodes-ready",
  "system-workloads",
  "flux",
  "releases",
  "dns",
  "load-balancers",
]);

const SETTLE_TIMEOUT_MS = 120_000;
const POLL_INTERVAL_MS = 250;
/**
 * Milliseconds between examinations: each reads every object of the cluster, and slows down the very nodes that it
 * waits for.
 */
const EXAMINATION_INTERVAL_MS = 1_000;
/** The interval while a machine reports that it is not ready. */
const UNREADY_INTERVAL_MS = 5_000;

/**
 * Waits until these checks pass for the nodes and the platform. What still fails after two minutes becomes a warning,
 * because the cluster is up.
 */
export async function waitUntilHealthy(
  run: Pick<UpRun, "report">,
  all: ExaminationSources & Pick<UpRun, "absentNodes">,
  { awaitsWorkloads = false } = {},
): Promise<StepResult> {
  const sources = omitAbsent(all);
  const awaited = new Set(SELF_HEALING_CHECKS);
  // DaemonSets are not ready while one of their nodes is off.
  if (sources.castle.nodes.length < all.castle.nodes.length) awaited.delete("system-workloads");
  let waiting: readonly CheckResult[] = [];
  let examinedAt = performance.now() - EXAMINATION_INTERVAL_MS;
  const check = async () => {
    const unready = await describeUnreadyMachines(sources);
    const interval = unready === "" ? EXAMINATION_INTERVAL_MS : UNREADY_INTERVAL_MS;
    if (performance.now() - examinedAt < interval) {
      if (unready !== "") run.report({ type: "progress", id: "healthy", message: unready });
      return undefined;
    }
    const { checks } = judgeHealth(await examineCastle({ ...sources, onlyIngress: true }, false));
    examinedAt = performance.now();
    waiting = splitByApplication(checks).filter(
      ({ id, verdict }) =>
        (awaited.has(id) || (awaitsWorkloads && id.split("/")[0] === "workloads")) && verdict !== "healthy",
    );
    run.report({ type: "progress", id: "healthy", message: reasons(waiting) });
    // The installation of the platform has already waited for the user's own load balancer.
    const isFinal =
      hasExternalIngress(sources.castle) &&
      waiting.every(({ findings }) => findings.some(({ message }) => message === NO_ADDRESS));
    return waiting.length === 0 || isFinal ? checks.length : undefined;
  };
  const passed = await tryPoll(check, {
    interval: POLL_INTERVAL_MS,
    timeout: SETTLE_TIMEOUT_MS,
    signal: sources.signal,
  });
  if (passed !== undefined)
    return waiting.length === 0
      ? { detail: `${passed} checks` }
      : { detail: reasons(waiting), incomplete: true };
  run.report({
    type: "warning",
    message: `The cluster is up, but not healthy after ${SETTLE_TIMEOUT_MS / 1000} s: ${reasons(waiting)}`,
    hint: "castle doctor shows the cause",
  });
  return { detail: `${waiting.length} checks did not pass`, incomplete: true };
}

/** Empty if all are ready. Machines that do not respond are left to the examination, and so are static pods. */
async function describeUnreadyMachines({ castle, clients, signal }: ExaminationSources): Promise<string> {
  if (clients === undefined) return "";
  const unready = await Promise.all(
    castle.nodes.map(async (node) => {
      const state = await readMachine({ signal }, clients, node).catch(ignoreFailure);
      return state === undefined ? undefined : describeUnready(node, ignoreStaticPods(state));
    }),
  );
  return unready.filter((reason) => reason !== undefined).join("; ");
}

function reasons(waiting: readonly CheckResult[]): string {
  return waiting
    .map(({ title, findings, unknown }) => {
      const [first] = findings;
      return first === undefined ? `${title}: ${unknown ?? ""}` : `${first.object}: ${first.message}`;
    })
    .join("; ");
}
