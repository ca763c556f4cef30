/* The messages that a scheduled backup sends to `monitoring.receivers` in a cluster without castle's Alertmanager. */
import { z } from "zod";
import { hasNtfyTemplate } from "../../../spec/receivers.ts";
import { STORAGE_NAMESPACE } from "../../../manifests/platform/storage/layout.ts";
import { Secret } from "../../../support/secret.ts";
import { callUrl, type Payload, pingResultShape } from "../files/ping.ts";
import type { JobReceiver, ScheduleSettings } from "../../../formats/backup/schedule.ts";

/** With the other fields, this stays below the 4 KiB of ntfy and Discord. */
const MAX_SUMMARY_LENGTH = 900;
/** A shorter value would also match ordinary words. */
const MIN_SECRET_LENGTH = 8;

/** The fields of the alerting rule that would report the same. */
export interface Notification {
  readonly alert: string;
  readonly summary: string;
  readonly description: string;
}

export const deliveriesShape = z.array(z.object({ name: z.string(), result: pingResultShape }));
export type Deliveries = z.infer<typeof deliveriesShape>;

/** Sends the notification to all receivers at once. Never throws. */
export function notify(settings: ScheduleSettings, notification: Notification): Promise<Deliveries> {
  const { receivers = [], manifest } = settings;
  const summary = shorten(redact(notification.summary, settings));
  // The pod's SIGTERM may be the very thing to report.
  const { signal } = new AbortController();
  return Promise.all(
    receivers.map(async (receiver) => {
      const { name, url, token } = receiver;
      const payload = buildPayload(receiver, manifest.castle, { ...notification, summary });
      const login = token === undefined ? undefined : new Secret(token);
      return { name, result: await callUrl(new Secret(url), signal, { ...payload, token: login }) };
    }),
  );
}

/** An error may quote a server's response, or the output of a pod's backup command. */
function redact(text: string, settings: ScheduleSettings): string {
  const { s3, volumesKey, ping, pingToken, receivers = [] } = settings;
  const credentials = receivers.flatMap(({ url, token }) => [url, token]);
  return [s3?.accessKey, s3?.secretKey, volumesKey, ping, pingToken, ...credentials]
    .filter((secret): secret is string => secret !== undefined && secret.length >= MIN_SECRET_LENGTH)
    .reduce((rest, secret) => rest.replaceAll(secret, "[secret]"), text)
    .replaceAll(/(:\/\/[^\s:/@]*):[^\s@]+@/g, "$1:[secret]@");
}

function shorten(text: string): string {
  const line = text.replaceAll(/[\s\p{Cc}]+/gu, " ").trim();
  return line.length > MAX_SUMMARY_LENGTH ? `${line.slice(0, MAX_SUMMARY_LENGTH - 1)}…` : line;
}

function buildPayload({ name, url }: JobReceiver, cluster: string, notification: Notification): Payload {
  const title = `${cluster}: ${notification.alert}`;
  const text = `${notification.summary}\n${notification.description}`;
  if (name === "discord") return toJson({ embeds: [{ title, description: text }] });
  if (name === "slack") return toJson({ attachments: [{ title, fallback: title, text: escapeSlack(text) }] });
  if (name === "ntfy" && !hasNtfyTemplate(url)) return { body: text, headers: { title } };
  return toJson(buildAlertmanagerMessage(name, cluster, notification));
}

/** Alertmanager's format, so that a webhook keeps working when Prometheus is turned on. */
function buildAlertmanagerMessage(
  receiver: string,
  cluster: string,
  { alert, ...annotations }: Notification,
) {
  const labels = { alertname: alert, severity: "warning", namespace: STORAGE_NAMESPACE, cluster };
  return {
    version: "4",
    status: "firing",
    receiver,
    groupLabels: { alertname: alert },
    commonLabels: labels,
    commonAnnotations: annotations,
    alerts: [{ status: "firing", labels, annotations, startsAt: new Date().toISOString() }],
  };
}

/** In Slack, angle brackets make links and mentions. */
function escapeSlack(text: string): string {
  return text.replaceAll("&", "&amp;").replaceAll("<", "&lt;").replaceAll(">", "&gt;");
}

function toJson(content: object): Payload {
  return { body: JSON.stringify(content), headers: { "content-type": "application/json" } };
}
