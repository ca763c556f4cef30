import { z } from "zod";
import { isHealthchecks, NO_CHECK, probePing } from "../../cluster/backup/files/ping.ts";
import { ignoreFailure } from "../../support/errors/failure.ts";
import type { CastleRun } from "../../cluster/infrastructure/castle-run.ts";
import { DEFAULT_RECEIVER, HEARTBEAT } from "../../manifests/platform/monitoring/receivers.ts";
import { listReceiverNames } from "../../spec/alerts.ts";
import { expandValues } from "../../spec/locked-files.ts";
import type { Secret } from "../../support/secret.ts";
import { STORAGE_NAMESPACE } from "../../manifests/platform/storage/layout.ts";
import { readCounters, readTargets, type Target, type Watch, watchDelivery } from "./delivery.ts";
import type { Server } from "./servers.ts";
import type { TestResult } from "./documents.ts";

export type TestRun = Pick<CastleRun, "castle" | "report" | "now" | "signal" | "timeout">;

const alertsShape = z.array(
  z.object({
    receivers: z.array(z.object({ name: z.string() })),
    status: z.object({ state: z.string() }),
  }),
);

/**
 * Sends an alert with the labels of a failed backup to all replicas of an Alertmanager, and waits for the response of
 * each receiver. In castle's own Alertmanager, it also waits for the next heartbeat.
 * @throws CastleError kubernetes/…
 */
export async function testReceivers(
  run: TestRun,
  servers: readonly [Server, ...Server[]],
  isOwn: boolean,
): Promise<readonly TestResult[]> {
  const { castle, now, timeout, signal } = run;
  const [all, before] = await Promise.all([readTargets(servers[0]), readCounters(servers)]);
  const watch = { servers, all, before, timeout, signal };
  // A new name starts a new group, which does not wait for the interval of the previous test.
  const alertname = `Test-${now().toISOString().slice(11, 19).replaceAll(":", "")}`;
  const alert = {
    labels: { alertname, severity: "warning", namespace: STORAGE_NAMESPACE },
    annotations: {
      summary: `This is a test of the alerts of cluster ${castle.name}`,
      description: "castle alerts test has sent it. No action is needed.",
    },
  };
  const send = (milliseconds: number) => {
    const endsAt = new Date(now().getTime() + milliseconds).toISOString();
    return Promise.all(servers.map((server) => server.call("/api/v2/alerts", [{ ...alert, endsAt }])));
  };
  const sendsAlert = isOwn || listReceiverNames(castle).length > 0;
  const notify = async () => {
    // Far ahead, in case this machine's clock is late.
    await send(timeout + 3_600_000);
    try {
      return await (isOwn ? watchOwn(watch, alertname) : watchManaged(run, watch, alertname));
    } finally {
      await send(0).catch(ignoreFailure);
    }
  };
  const heartbeat = isOwn ? undefined : castle.monitoring?.heartbeat;
  const results = await Promise.all([
    sendsAlert ? notify() : [],
    heartbeat ? watchHeartbeat(run, watch, expandValues(castle, heartbeat)) : [],
  ]);
  return results.flat();
}

type Baseline = Omit<Watch, "due"> & { readonly servers: readonly [Server, ...Server[]] };

async function readRoute({ servers: [server], all }: Baseline, alertname: string) {
  const filter = encodeURIComponent(`alertname="${alertname}"`);
  const [alert] = alertsShape.parse(await server.call(`/api/v2/alerts?filter=${filter}`));
  const receivers = alert?.receivers.map(({ name }) => name) ?? [];
  const due = all.filter(({ receiver }) => receivers.includes(receiver));
  return { receivers, due, isMuted: alert?.status.state === "suppressed" };
}

function describeMuted(name: string, { servers: [server] }: Baseline): TestResult {
  const message = "Alertmanager has silenced or inhibited the alert";
  return { name, state: "failed", message, hint: `check the silences and inhibit_rules of ${server.id}` };
}

async function describeDelivery(
  name: string,
  watch: Watch,
  target: Target,
  fix: string,
): Promise<TestResult> {
  const result = await watchDelivery(watch, target);
  return { name, ...result, ...(result.state === "failed" && { hint: fix }) };
}

async function watchOwn(watch: Baseline, alertname: string): Promise<readonly TestResult[]> {
  const { receivers, due, isMuted } = await readRoute(watch, alertname);
  const [{ id }] = watch.servers;
  if (isMuted) return [describeMuted("alertmanager", watch)];
  if (due.length === 0) {
    const message = `${id} routes backup alerts to the receiver ${receivers.join(", ")}, which notifies nobody`;
    const hint = `give it a route for severity="warning" and namespace="${STORAGE_NAMESPACE}", or set backup.ping`;
    return [{ name: "alertmanager", state: "failed", message, hint }];
  }
  const fix = `castle kubectl -- -n ${id.replace("/", " logs ")} -c alertmanager`;
  return Promise.all(
    due.map((one) => describeDelivery(`${one.receiver} (${one.integration})`, { ...watch, due }, one, fix)),
  );
}

async function watchManaged({ castle }: TestRun, watch: Baseline, alertname: string) {
  const { due, isMuted } = await readRoute(watch, alertname);
  const test = async (name: string): Promise<TestResult> => {
    const isWebhook = name === "webhook" && castle.monitoring?.webhook !== undefined;
    const target = due.find(({ receiver }) => receiver === (isWebhook ? DEFAULT_RECEIVER : name));
    if (target === undefined) return describeMismatch(name);
    if (isMuted) return describeMuted(name, watch);
    const fix = `correct monitoring.${isWebhook ? "" : "receivers."}${name} or its value, and run castle up`;
    return describeDelivery(name, { ...watch, due }, target, fix);
  };
  return Promise.all(listReceiverNames(castle).map(test));
}

/** The result if the cluster and this checkout have different settings. Either may be the outdated one. */
export function describeMismatch(name: string): TestResult {
  return {
    name,
    state: "failed",
    message: "the cluster's settings differ from castle.yaml and its values, so nothing was sent",
    hint: "run git pull and castle plan; if this checkout is current, run castle up",
  };
}

/** Sends nothing itself, because a heartbeat must show that Prometheus works. */
async function watchHeartbeat(
  { report, signal }: TestRun,
  watch: Baseline,
  url: Secret,
): Promise<TestResult> {
  const name = HEARTBEAT.receiver;
  const target = watch.all.find(({ receiver }) => receiver === name);
  if (target === undefined) return describeMismatch(name);
  if ((await readRoute(watch, HEARTBEAT.alert)).isMuted) return describeMuted(name, watch);
  report({ type: "progress", id: "receivers", message: "waiting up to a minute for the next heartbeat" });
  const fix = "correct monitoring.heartbeat or its value, and run castle up";
  // Healthchecks returns status 200 for a check that does not exist, which satisfies Alertmanager.
  const probe = isHealthchecks(new URL(url.reveal())) ? await probePing(url, signal) : undefined;
  if (probe?.state === "failed" && probe.reason === NO_CHECK)
    return { name, state: "failed", message: NO_CHECK, hint: fix };
  const result = await describeDelivery(name, { ...watch, due: [target] }, target, fix);
  if (result.state !== "unknown" || (await readRoute(watch, HEARTBEAT.alert)).due.length > 0) return result;
  const hint = "castle kubectl -- -n monitoring logs deployment/prometheus";
  return { name, state: "failed", message: "Prometheus does not send the heartbeat to Alertmanager", hint };
}
