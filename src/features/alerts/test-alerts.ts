import { isDeepStrictEqual } from "node:util";
import { isHealthchecks, probePing } from "../../cluster/backup/files/ping.ts";
import { withKubernetesApi } from "../../cluster/secrets/access.ts";
import type { CastleContext } from "../../cluster/context/context.ts";
import { openSecretStore } from "../../cluster/secrets/secret-store.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { isFailure } from "../../support/errors/failure.ts";
import { runStep } from "../../support/journal/step.ts";
import type { KubernetesApi } from "../../clients/kubernetes/api.ts";
import { Secrets } from "../../clients/kubernetes/model/core.ts";
import { find } from "../../clients/kubernetes/model/read.ts";
import { readAlertCredentials } from "../../cluster/platform/cluster-secrets.ts";
import { WEBHOOK_SECRET, webhookSecret } from "../../manifests/platform/monitoring/alertmanager.ts";
import { namespace } from "../../manifests/platform/monitoring/names.ts";
import type { SecretStore } from "../../clients/secrets/store.ts";
import { listIdleReceivers, listJobReceivers, listReceiverNames } from "../../spec/alerts.ts";
import type { Castle } from "../../spec/castle.ts";
import { expandValues } from "../../spec/locked-files.ts";
import { isMonitored } from "../../spec/monitoring.ts";
import { tryPoll } from "../../support/poll.ts";
import { listServers, type Server } from "./servers.ts";
import { testJobReceivers } from "./test-job-receivers.ts";
import { describePing, testScheduledPing } from "./test-ping.ts";
import { checkPrometheus, describePrometheus } from "./test-prometheus.ts";
import { describeMismatch, type TestRun, testReceivers } from "./test-receivers.ts";
import type { TestResult } from "./documents.ts";

/** Prometheus finds a new pod, and scrapes it, within this time. */
const DISCOVERY_TIMEOUT_MS = 45_000;

function listChannels(castle: Castle) {
  const { backup, monitoring } = castle;
  const receivers = listReceiverNames(castle);
  const heartbeat = isMonitored(castle) && monitoring?.heartbeat !== undefined;
  const own = backup.metrics === true && backup.schedule !== undefined;
  const ping = backup.ping && expandValues(castle, backup.ping);
  const managed = receivers.length > 0 || heartbeat;
  const direct = listJobReceivers(castle).map(({ name }) => name);
  const idle = listIdleReceivers(castle).map(
    ({ name, hint }): TestResult => ({
      name,
      state: "failed",
      message: "nothing in the cluster sends to it",
      hint,
    }),
  );
  if (managed || own || ping !== undefined || direct.length > 0 || idle.length > 0)
    return { receivers, heartbeat, managed, own, ping, direct, idle };
  throw new CastleError("platform/no-receiver", {
    message: "castle.yaml has no ping, metrics, receiver, or heartbeat, so there is nothing to test",
    hint: "git pull, if this checkout is old; otherwise set monitoring.receivers, backup.ping, or backup.metrics for your own Prometheus. See docs/tasks/alerts.md",
  });
}

/** What `testAlerts` would do. It needs no cluster. @throws CastleError platform/no-receiver, secrets/… */
export function planTests(castle: Castle): readonly TestResult[] {
  const { receivers, heartbeat, managed, own, ping, direct, idle } = listChannels(castle);
  const check = "check that it is ready to send alerts";
  const logs = ping !== undefined && isHealthchecks(new URL(ping.reveal()));
  const steps = [
    ["prometheus", managed && check],
    ...[...receivers, ...direct].map((name) => [name, "send a test notification"] as const),
    ["heartbeat", heartbeat && "wait for the next heartbeat"],
    ["your prometheus", own && check],
    ["alertmanager", own && "send a test notification to the receivers of backup alerts"],
    [
      "ping",
      ping !== undefined && (logs ? "send a log entry" : "connect to the server without calling the URL"),
    ],
  ] as const;
  const planned = steps.flatMap(([name, step]): TestResult | [] =>
    step === false ? [] : { name, state: "planned", message: `would ${step}` },
  );
  return [...planned, ...idle];
}

/**
 * Tests each way in which the cluster notifies somebody. It never reports a backup that has not happened.
 * @param timeout milliseconds for each wait
 * @throws CastleError platform/no-receiver, lifecycle/not-raised, secrets/…
 */
export async function testAlerts(context: CastleContext, timeout: number): Promise<readonly TestResult[]> {
  const { castle, signal } = context;
  const { managed, own, ping, direct, idle } = listChannels(castle);
  const run = { ...context, timeout };
  const store = openSecretStore(context);
  const inCluster = (work: (api: KubernetesApi) => Promise<readonly TestResult[]>) => () =>
    withKubernetesApi(context, store, work);
  const testPing =
    ping &&
    (castle.backup.schedule === undefined
      ? async () => [describePing(await probePing(ping, signal), "this machine")]
      : inCluster(async (api) => [await testScheduledPing(run, api, ping)]));
  const testManagedStack = inCluster((api) => testManaged(run, api, store));
  const testOwnStack = inCluster((api) => testStack(run, api, true));
  const testDirect = inCluster((api) => testJobReceivers(run, api));
  const results = await Promise.all([
    direct.length > 0 ? runTest(run, "receivers", "Receivers", testDirect) : [],
    managed ? runTest(run, "receivers", "Receivers", testManagedStack) : [],
    own ? runTest(run, "alertmanager", "Your Prometheus and Alertmanager", testOwnStack) : [],
    testPing ? runTest(run, "ping", "Backup ping", testPing) : [],
  ]);
  return [...results.flat(), ...idle];
}

/** A part of the cluster that does not respond leaves the other results valid. */
async function runTest(
  { report }: TestRun,
  id: string,
  title: string,
  test: () => Promise<readonly TestResult[]>,
): Promise<readonly TestResult[]> {
  const { results } = await runStep(report, { id, title }, async () => {
    const found = await test().catch((error: unknown): readonly TestResult[] => {
      if (!isFailure(error) || !error.code.startsWith("kubernetes/")) throw error;
      const { message, hint } = error;
      return [{ name: id, state: "unknown", message, ...(hint !== undefined && { hint }) }];
    });
    const passed = found.filter(hasPassed).length;
    return {
      results: found,
      detail: `${passed} of ${found.length} passed`,
      incomplete: passed < found.length,
    };
  });
  return results;
}

export function hasPassed({ state }: TestResult): boolean {
  return state !== "failed" && state !== "unknown";
}

async function testManaged(run: TestRun, api: KubernetesApi, store: SecretStore) {
  const { castle, signal } = run;
  const wanted = webhookSecret(await readAlertCredentials({ castle, store }))["data"];
  const installed = await find(api, Secrets, { namespace, name: WEBHOOK_SECRET, signal });
  if (isDeepStrictEqual(wanted, {}) || isDeepStrictEqual(wanted, installed?.data))
    return testStack(run, api, false);
  return [describeMismatch("receivers")];
}

async function testStack(run: TestRun, api: KubernetesApi, isOwn: boolean): Promise<readonly TestResult[]> {
  const { now, signal } = run;
  const servers = await listServers(api, { name: "prometheus", isOwn }, signal);
  if (!isOwn) await servers[0]?.refresh(now());
  const { result, hosts } = await testPrometheus(run, servers, isOwn);
  const found = await listServers(api, { name: "alertmanager", isOwn }, signal);
  const used = found.filter(({ address }) => hosts.includes(address));
  const [first, ...others] = used.length > 0 ? used : found;
  if (first === undefined) return [result, describeMissing("alertmanager", "alertmanager", isOwn)];
  if (!isOwn) await first.refresh(now());
  return [result, ...(await testReceivers(run, [first, ...others], isOwn))];
}

/** One of several servers is enough. */
async function testPrometheus(
  { castle, timeout, signal }: TestRun,
  servers: readonly Server[],
  isOwn: boolean,
) {
  const name = isOwn ? "your prometheus" : "prometheus";
  if (servers.length === 0) return { result: describeMissing(name, "prometheus", isOwn), hosts: [] };
  const checkAll = () =>
    Promise.all(
      servers.map(async (server) => ({
        id: server.id,
        ...(await checkPrometheus(server, castle.backup.schedule !== undefined)),
      })),
    );
  const findReady = async () => (await checkAll()).find(({ problem }) => problem === undefined);
  const wait = { interval: 3_000, timeout: Math.min(timeout, DISCOVERY_TIMEOUT_MS), signal };
  const { id = "", problem, hosts = [] } = (await tryPoll(findReady, wait)) ?? (await checkAll())[0] ?? {};
  return { result: describePrometheus(name, id, problem), hosts };
}

/** The user's own server may have other labels, or run elsewhere. */
function describeMissing(name: string, program: string, isOwn: boolean): TestResult {
  const label = `app.kubernetes.io/name=${program}`;
  return {
    name,
    state: isOwn ? "unknown" : "failed",
    message: `no ready pod has the label ${label}`,
    hint: isOwn ? `castle kubectl -- get pods -A -l ${label}` : "castle health",
  };
}
