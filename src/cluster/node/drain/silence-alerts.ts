import { z } from "zod";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { isFailure } from "../../../support/errors/failure.ts";
import type { ApiCall, KubernetesApi } from "../../../clients/kubernetes/api.ts";
import { isApiServerError } from "../../../clients/kubernetes/read-resource.ts";
import { namespace, port } from "../../../manifests/platform/monitoring/names.ts";
import type { Castle, CastleNode } from "../../../spec/castle.ts";
import { controlPlanes } from "../../../spec/control-planes.ts";
import { isMonitored } from "../../../spec/monitoring.ts";
import { tryPoll } from "../../../support/poll.ts";
import type { CastleRun } from "../../infrastructure/castle-run.ts";

/** Milliseconds after which a silence that is not renewed expires. */
const LEASE_MS = 180_000;
/** Milliseconds. Alertmanager loses all silences when its own pod moves away from the node. */
const RENEWAL_INTERVAL_MS = 15_000;

const CREATOR = "castle upgrade";
const PROXY = `/api/v1/namespaces/${namespace}/services/alertmanager:${port.alertmanager}/proxy/api/v2`;

export interface AlertContext {
  readonly run: Pick<CastleRun, "castle" | "report" | "now" | "signal">;
  readonly api: KubernetesApi;
  /** Milliseconds; 15 000 by default. */
  readonly renewalInterval?: number;
}

/**
 * Silences the alerts that the work on a node causes, for as long as it lasts, in castle's own Alertmanager. After a
 * failure they fire immediately; if castle is killed, within minutes. The work itself never fails because of it.
 */
export async function withSilencedAlerts<T>(
  context: AlertContext,
  node: CastleNode,
  work: () => Promise<T>,
): Promise<T> {
  const { run } = context;
  if (!isMonitored(run.castle)) return work();
  const ended = new AbortController();
  const silenced = keepSilenced(context, node, AbortSignal.any([run.signal, ended.signal]));
  let isDone = false;
  try {
    const result = await work();
    isDone = true;
    return result;
  } finally {
    ended.abort();
    await silenced;
    // After a success the silences are left to expire, because Prometheus takes a moment to see that the node is back.
    if (!isDone) await endSilences(context, node).catch(() => undefined);
  }
}

async function keepSilenced(
  { run, api, renewalInterval = RENEWAL_INTERVAL_MS }: AlertContext,
  node: CastleNode,
  signal: AbortSignal,
): Promise<void> {
  let heldUntil = 0;
  let isReported = false;
  const renew = async () => {
    const now = run.now();
    try {
      for (const matcher of listMatchers(run.castle, node))
        await renewSilence({ api, now, signal }, node, matcher);
      heldUntil = now.getTime() + LEASE_MS;
    } catch (error) {
      if (!isFailure(error)) throw error;
      if (isReported || now.getTime() < heldUntil) return undefined;
      isReported = true;
      run.report({
        type: "warning",
        message: `Cannot silence alerts for ${node.name}: ${error.message}`,
      });
    }
    return undefined;
  };
  await tryPoll(renew, { interval: renewalInterval, timeout: Infinity, signal }).catch(() => undefined);
}

interface Matcher {
  readonly name: string;
  readonly value: string;
}

/** With five control planes etcd tolerates another failure during a restart, so its alert indicates a separate problem. */
const MAX_PLANES_AT_RISK = 4;

function listMatchers(castle: Castle, { name, role }: CastleNode): readonly Matcher[] {
  const isAtRisk = role === "controlplane" && controlPlanes(castle).length <= MAX_PLANES_AT_RISK;
  return [
    { name: "node", value: name },
    ...(isAtRisk ? [{ name: "alertname", value: "EtcdQuorumAtRisk" }] : []),
  ];
}

interface AlertmanagerCalls {
  readonly api: KubernetesApi;
  readonly now: Date;
  readonly signal: AbortSignal;
}

/** A silence is extended in place if its matcher and its start stay the same. */
async function renewSilence(
  { api, now, signal }: AlertmanagerCalls,
  node: CastleNode,
  matcher: Matcher,
): Promise<void> {
  const present = await findSilence(api, matcher, signal);
  await callAlertmanager(api, {
    method: "POST",
    path: "/silences",
    body: {
      ...(present === undefined ? {} : { id: present.id }),
      matchers: [{ ...matcher, isRegex: false, isEqual: true }],
      startsAt: present?.startsAt ?? now.toISOString(),
      endsAt: new Date(now.getTime() + LEASE_MS).toISOString(),
      createdBy: CREATOR,
      comment: `castle works on ${node.name}`,
    },
    signal,
  });
}

async function endSilences({ run, api }: AlertContext, node: CastleNode): Promise<void> {
  const { castle, signal } = run;
  for (const matcher of listMatchers(castle, node)) {
    const present = await findSilence(api, matcher, signal);
    if (present === undefined) continue;
    await callAlertmanager(api, { method: "DELETE", path: `/silence/${present.id}`, signal });
  }
}

const silencesShape = z.array(
  z.object({
    id: z.string(),
    startsAt: z.string(),
    createdBy: z.string(),
    matchers: z.array(z.object({ name: z.string(), value: z.string() })),
    status: z.object({ state: z.string() }),
  }),
);

/** Finds castle's own silence, including one from an interrupted run. */
async function findSilence(api: KubernetesApi, { name, value }: Matcher, signal: AbortSignal) {
  const body = await callAlertmanager(api, { path: "/silences", signal });
  return silencesShape.safeParse(body).data?.find(({ createdBy, matchers: [first], status: { state } }) => {
    const isOurs = createdBy === CREATOR && first?.name === name && first.value === value;
    return isOurs && state === "active";
  });
}

/** Through the API server. @returns undefined if the cluster has no Alertmanager */
async function callAlertmanager(api: KubernetesApi, call: ApiCall): Promise<unknown> {
  const answer = await api.call({ ...call, path: `${PROXY}${call.path}` });
  const { status, body } = answer;
  if (status === 200) return body;
  if (status === 404 && isApiServerError(answer)) return undefined;
  throw new CastleError("kubernetes/unreachable", {
    message: `Alertmanager returned ${status}: ${JSON.stringify(body)}`,
  });
}
