import { parse } from "yaml";
import { z } from "zod";
import { tryPoll } from "../../support/poll.ts";
import type { Server } from "./servers.ts";
import type { TestResult } from "./documents.ts";

/** One kind of notification of one of Alertmanager's receivers. */
export interface Target {
  readonly receiver: string;
  /** As in the metrics, such as `webhook`. */
  readonly integration: string;
  /** How many addresses it has. */
  readonly count: number;
}

/** The requests to receivers that have ended. Without a feature flag, Alertmanager counts them only by integration. */
export type Counters = readonly {
  readonly metric: string;
  readonly integration: string;
  readonly receiver: string | undefined;
  readonly value: number;
}[];

const POLL_INTERVAL_MS = 500;
/** Alertmanager retries with growing pauses until the group's next interval. */
const FAILED_ATTEMPTS = 4;

const statusShape = z.object({ config: z.object({ original: z.string() }) });
const configShape = z.object({ receivers: z.array(z.looseObject({ name: z.string() })).default([]) });

/** Everything that the running configuration can notify. */
export async function readTargets(server: Server): Promise<readonly Target[]> {
  const { original } = statusShape.parse(await server.call("/api/v2/status")).config;
  return configShape
    .parse(parse(original))
    .receivers.flatMap(({ name: receiver, ...configs }) =>
      Object.entries(configs).flatMap(([key, entries]) =>
        key.endsWith("_configs") && Array.isArray(entries) && entries.length > 0
          ? { receiver, integration: key.replace(/_configs$/, ""), count: entries.length }
          : [],
      ),
    );
}

export async function readCounters(servers: readonly Server[]): Promise<Counters> {
  const pages = await Promise.all(servers.map((server) => server.call("/metrics")));
  const lines = pages
    .map(String)
    .join("\n")
    .matchAll(/^alertmanager_(notification\w+)_total\{(.*)\} (\S+)$/gm);
  return [...lines].map(([, metric = "", labels = "", value]) => ({
    metric,
    integration: /integration="(.*?)"/.exec(labels)?.[1] ?? "",
    receiver: /receiver_name="(.*?)"/.exec(labels)?.[1],
    value: Number(value),
  }));
}

export interface Watch {
  readonly servers: readonly Server[];
  /** From before the alert was sent. */
  readonly before: Counters;
  readonly all: readonly Target[];
  /** Those that are about to be notified. */
  readonly due: readonly Target[];
  /** Milliseconds. */
  readonly timeout: number;
  readonly signal: AbortSignal;
}

/** Waits until Alertmanager's counters show that a receiver has accepted or refused a notification. */
export async function watchDelivery(watch: Watch, target: Target): Promise<Omit<TestResult, "name">> {
  const { servers, before, all, due, timeout, signal } = watch;
  const { receiver, integration } = target;
  const hasNames = before.some((counter) => counter.receiver !== undefined);
  const isCounted = (one: { readonly integration: string; readonly receiver: string | undefined }) =>
    one.integration === integration && (!hasNames || one.receiver === receiver);
  const sum = (counters: Counters, metric: string) =>
    counters.reduce((total, one) => total + (one.metric === metric && isCounted(one) ? one.value : 0), 0);
  const expected = due.filter(isCounted).reduce((total, { count }) => total + count, 0);
  const start = performance.now();
  let last = { accepted: 0, failed: 0, abandoned: 0 };
  const isSettled = async () => {
    const after = await readCounters(servers);
    const read = (metric: string) => sum(after, metric) - sum(before, metric);
    const failed = read("notification_requests_failed");
    const accepted = read("notification_requests") - failed;
    // A failed request is added to the total first, so a success counts only if it is seen twice.
    const isAccepted = Math.min(accepted, last.accepted) >= expected;
    last = { accepted, failed, abandoned: read("notifications_failed") };
    if (accepted >= expected) return isAccepted || undefined;
    return last.abandoned > 0 || failed >= FAILED_ATTEMPTS ? false : undefined;
  };
  const isAccepted = await tryPoll(isSettled, { interval: POLL_INTERVAL_MS, timeout, signal });
  const others = all.filter((one) => isCounted(one) && one.receiver !== receiver);
  const hasFailed = isAccepted !== true && last.failed + last.abandoned > 0;
  const seconds = Math.ceil((performance.now() - start) / 1000);
  const reason = hasFailed ? await findReason(servers, target, seconds + 5) : undefined;
  // With shared counters, only the log ties a failure to this receiver, and a success may be another one's.
  if (hasFailed && (others.length === 0 || reason !== undefined))
    return { state: "failed", message: `did not accept the notification${reason ? `: ${reason}` : ""}` };
  if (isAccepted === true && others.every((one) => due.includes(one)))
    return { state: "accepted", message: "accepted the notification" };
  if (isAccepted === undefined && !hasFailed) {
    return {
      state: "unknown",
      message: `no response to a notification within ${timeout / 1000} s`,
      hint: "Alertmanager may be waiting for its group_interval, or for the receiver; try a longer --timeout",
    };
  }
  return {
    state: "unknown",
    message: `a ${integration} notification ${hasFailed ? "failed" : "was accepted"}, but Alertmanager counts it together with those for ${others.map((one) => one.receiver).join(", ")}`,
    hint: "check that the message has arrived, or enable Alertmanager's feature receiver-name-in-metrics",
  };
}

/** Only these words leave the log, because it also has the response, which may repeat a token. */
const REASON =
  /status code:? (\d{3})|telegram: .*\((\d{3})\)|connection refused|no such host|i\/o timeout|deadline exceeded|(?:network is|no route to|host is) (?:unreachable|host)|no such file|certificate (?:signed by unknown authority|has expired|is not valid|is valid for)|does not advertise the STARTTLS extension|(?:auth|command): ([45]\d\d) /;
const PLAIN_REASONS: Readonly<Record<string, string>> = {
  "no such file": "its credential is not in the cluster",
  "certificate is valid for": "its certificate is for another name",
  "does not advertise the STARTTLS extension": "the server does not offer STARTTLS",
};

/** @returns undefined if the log has no failure of this receiver, and "" if the failure is not a known one */
async function findReason(servers: readonly Server[], { receiver, integration }: Target, seconds: number) {
  const logs = await Promise.all(servers.map((server) => server.readLog(seconds)));
  // A name with a space is in quotes.
  const line = logs
    .flatMap((log) => log.replaceAll('"', "").split("\n"))
    .findLast(
      (one) => one.includes(`receiver=${receiver} integration=${integration}[`) && one.includes("err="),
    );
  if (line === undefined) return undefined;
  const [words = "", status, botStatus, smtp] = REASON.exec(line.slice(line.indexOf("err="))) ?? [];
  const code = status ?? botStatus;
  if (code !== undefined) return `HTTP ${code}`;
  return smtp === undefined ? (PLAIN_REASONS[words] ?? words) : `SMTP ${smtp}`;
}
