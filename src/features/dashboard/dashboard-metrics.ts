import { z } from "zod";
import { type ChartKind, DAY_MINUTES, isRecent, lineOf, minuteOf, type Samples } from "./samples.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { type KubernetesApi, withApi } from "../../clients/kubernetes/api.ts";
import { localKubeconfig } from "../../cluster/infrastructure/client-config.ts";
import { namespace, port } from "../../manifests/platform/monitoring/names.ts";
import { isMonitored } from "../../spec/monitoring.ts";
import type { CastleContext } from "../../cluster/context/context.ts";
import { requireInfrastructure } from "../../cluster/hypervisor/infrastructure.ts";
import { openSecretStore } from "../../cluster/secrets/secret-store.ts";
import { MINUTE_MS } from "../../support/units.ts";

const PROXY = `/api/v1/namespaces/${namespace}/services/prometheus:${port.prometheus}/proxy/api/v1`;

interface Query {
  readonly kind: ChartKind;
  readonly query: string;
  /** The label that names a line; without it there is one line. */
  readonly label?: string;
}

const QUERIES: readonly Query[] = [
  {
    kind: "cpu",
    query: '1 - avg by (node) (rate(node_cpu_seconds_total{mode="idle"}[5m]))',
    label: "node",
  },
  {
    kind: "memory",
    query: "1 - node_memory_MemAvailable_bytes / node_memory_MemTotal_bytes",
    label: "node",
  },
  { kind: "answer", query: "castle_site_seconds", label: "site" },
  { kind: "requests", query: "sum(castle:ingress_requests:rate5m)" },
];

const responseShape = z.object({
  data: z.object({
    result: z.array(
      z.object({
        metric: z.record(z.string(), z.string()),
        /** Seconds since 1970, and the number as text. */
        values: z.array(z.tuple([z.number(), z.string()])),
      }),
    ),
  }),
});

/** @returns a function that queries Prometheus for the last day, then only for new samples; empty without monitoring */
export function createMetricsReader(): (context: CastleContext, signal: AbortSignal) => Promise<Samples> {
  let samples: Samples = new Map();
  return async (context, signal) => {
    if (!isMonitored(context.castle)) return new Map();
    const kubeconfig = await openSecretStore(context).get("kubeconfig");
    if (kubeconfig === undefined) return new Map();
    const infrastructure = await requireInfrastructure(context);
    samples = await withApi(await localKubeconfig({ infrastructure }, kubeconfig), (api) =>
      addNewSamples(api, samples, { now: context.now(), signal }),
    );
    return samples;
  };
}

/** Adds new samples from Prometheus to the known ones, keeping the last day. */
export async function addNewSamples(
  api: KubernetesApi,
  known: Samples,
  { now, signal }: { readonly now: Date; readonly signal: AbortSignal },
): Promise<Samples> {
  const last = minuteOf(now);
  // Fetch the last known minute again, because it was incomplete.
  const first = Math.max(last - DAY_MINUTES + 1, ...known.keys());
  const answers = await Promise.all(QUERIES.map((query) => queryRange(api, query, { first, last, signal })));
  const samples = new Map([...known].filter(([minute]) => isRecent(minute, now)));
  for (const [minute, line, value] of answers.flat()) {
    samples.set(minute, { ...samples.get(minute), [line]: value });
  }
  return samples;
}

interface Range {
  /** Minutes since 1970. */
  readonly first: number;
  readonly last: number;
  readonly signal: AbortSignal;
}

type Value = readonly [minute: number, line: string, value: number];

async function queryRange(
  api: KubernetesApi,
  { kind, query, label }: Query,
  { first, last, signal }: Range,
): Promise<readonly Value[]> {
  const search = new URLSearchParams({
    query,
    start: String(first * 60),
    end: String(last * 60),
    step: "60",
  });
  const { status, body } = await api.call({ path: `${PROXY}/query_range?${search.toString()}`, signal });
  const { data } = responseShape.safeParse(body);
  if (data === undefined) {
    throw new CastleError("kubernetes/unreachable", {
      message: `Prometheus does not respond: HTTP ${status}`,
      hint: "castle kubectl -- -n monitoring get pods",
    });
  }
  return data.data.result.flatMap(({ metric, values }) => {
    const line = lineOf(kind, label === undefined ? "all" : (metric[label] ?? ""));
    return values.flatMap(([at, text]): Value[] => {
      const value = Number(text);
      // A ratio is NaN if there was no activity.
      return Number.isFinite(value) ? [[Math.floor((at * 1_000) / MINUTE_MS), line, value]] : [];
    });
  });
}
