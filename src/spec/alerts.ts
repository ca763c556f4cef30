import type { Castle } from "./castle.ts";
import type { Draft } from "./draft.ts";
import { formatPath } from "./problem.ts";
import { isMonitored } from "./monitoring.ts";
import { type Endpoint, JOB_RECEIVERS, type JobReceiverName, type WebhookService } from "./receivers.ts";
import { fillValues, hasPlaceholder } from "./values.ts";
import type { SpecWarning } from "./warnings.ts";

const MAX_LENGTH = 2_048;
const TOPIC = /^\/[-\w]{1,64}$/;
const FORMS = {
  url: { expected: "an HTTP or HTTPS URL", test: (text: string) => parseUrl(text) !== undefined },
  topic: {
    expected: "the URL of a topic, such as https://ntfy.sh/TOPIC",
    test: (text: string) => TOPIC.test(parseUrl(text)?.pathname ?? ""),
  },
  webhook: {
    expected: "an HTTP or HTTPS URL; ntfy, Discord, and Slack have their own keys",
    test: (text: string) => parseUrl(text) !== undefined && detectService(text) === undefined,
  },
  line: { expected: "a single line", test: (text: string) => /^.+$/.test(text) },
};

/** The key, the form of its value, a name for that value, and whether it is always a credential. */
const SETTINGS = [
  ["backup.ping", "url", "BACKUP_PING", false],
  ["backup.ping.url", "url", "BACKUP_PING", false],
  ["backup.ping.token", "line", "BACKUP_PING_TOKEN", true],
  ["monitoring.heartbeat", "url", "HEARTBEAT_URL", false],
  ["monitoring.heartbeat.url", "url", "HEARTBEAT_URL", false],
  ["monitoring.heartbeat.token", "line", "HEARTBEAT_TOKEN", true],
  ["monitoring.receivers.ntfy", "topic", "NTFY_URL", false],
  ["monitoring.receivers.ntfy.url", "topic", "NTFY_URL", false],
  ["monitoring.receivers.ntfy.token", "line", "NTFY_TOKEN", true],
  ["monitoring.receivers.discord", "url", "DISCORD_URL", true],
  ["monitoring.receivers.slack", "url", "SLACK_URL", true],
  ["monitoring.receivers.webhook", "webhook", "WEBHOOK_URL", true],
  ["monitoring.receivers.webhook.url", "webhook", "WEBHOOK_URL", true],
  ["monitoring.receivers.webhook.token", "line", "WEBHOOK_TOKEN", true],
  ["monitoring.receivers.telegram.botToken", "line", "TELEGRAM_TOKEN", true],
  ["monitoring.receivers.pushover.token", "line", "PUSHOVER_TOKEN", true],
  ["monitoring.receivers.pushover.userKey", "line", "PUSHOVER_USER", true],
  ["monitoring.receivers.email.password", "line", "SMTP_PASSWORD", true],
  ["monitoring.receivers.pagerduty", "line", "PAGERDUTY_KEY", true],
] as const;

function parseUrl(text: string): URL | undefined {
  return /^https?:\/\/[^\s{}#]+$/.test(text) ? (URL.parse(text) ?? undefined) : undefined;
}

/** What the URL of a receiver is expected to be, if this is none. */
export function checkReceiverUrl(name: JobReceiverName, url: string): string | undefined {
  const [, form = "url"] = SETTINGS.find(([key]) => key === `monitoring.receivers.${name}`) ?? [];
  return url.length <= MAX_LENGTH && FORMS[form].test(url) ? undefined : FORMS[form].expected;
}

function adviseStoring(name: string): string {
  return `write "\${${name}}" there, and store the value: castle secrets set ${name} < FILE`;
}

/** Reads the values of the alert settings, and checks those that are available. No problem quotes a value. */
export function checkAlertValues(draft: Draft): void {
  if (draft.has(["monitoring", "webhook"]) && draft.has(["monitoring", "receivers", "webhook"])) {
    draft.problem(["monitoring", "webhook"], {
      message: "monitoring.webhook and monitoring.receivers.webhook are both set",
      hint: "keep monitoring.receivers.webhook, which also works without Prometheus",
      part: "key",
    });
  }
  for (const [key, form, name, isCredential] of SETTINGS) {
    const path = key.split(".");
    const written = draft.text(path);
    if (written === undefined) continue;
    const { content, hasValues } = fillValues(draft, path, written, () => true);
    if (!draft.isIntact(path) || (hasValues && hasPlaceholder(content))) continue;
    const { expected, test } = FORMS[form];
    const subject = `${hasValues ? "the value of " : ""}${formatPath(path)}`;
    const [, stored] = /\$\{(?:secret:)?(.+?)\}/.exec(written) ?? [];
    const hint = hasValues
      ? `castle secrets set ${stored} < FILE, and unset ${stored} if it is exported`
      : adviseStoring(name);
    if (isCredential && !hasValues)
      draft.problem(path, {
        message: `${subject} is a credential, which must stay out of castle.yaml`,
        hint,
      });
    else if (content.length > MAX_LENGTH)
      draft.problem(path, { message: `${subject} is longer than ${MAX_LENGTH} characters`, hint });
    else if (!test(content.trim())) draft.problem(path, { message: `${subject} is not ${expected}`, hint });
  }
}

/** The service behind a URL, if it refuses Alertmanager's own JSON or shows it as it is. */
export function detectService(address: string): WebhookService | undefined {
  const { hostname = "", pathname = "" } = URL.parse(address.trim()) ?? {};
  if (/(?:^|\.)discord(?:app)?\.com$/.test(hostname) && pathname.includes("/webhooks/"))
    return /\/slack\/?$/.test(pathname) ? "slack" : "discord";
  if (/^hooks\.slack(?:-gov)?\.com$/.test(hostname) && pathname.startsWith("/services/")) return "slack";
  return /^ntfy(?:\.|$)/.test(hostname) && TOPIC.test(pathname) ? "ntfy" : undefined;
}

export type AlertSections = Pick<Castle, "backup" | "gitops" | "monitoring">;

/** The names of all receivers in castle.yaml, with "webhook" for `monitoring.webhook`. */
function listWrittenReceivers({ monitoring }: AlertSections): readonly string[] {
  return [
    ...(monitoring?.webhook === undefined ? [] : ["webhook"]),
    ...Object.entries(monitoring?.receivers ?? {}).flatMap(([name, one]) => (one === undefined ? [] : name)),
  ];
}

/** The names of the receivers of castle's own Alertmanager. */
export function listReceiverNames(castle: Castle): readonly string[] {
  return isMonitored(castle) ? listWrittenReceivers(castle) : [];
}

interface NamedEndpoint extends Endpoint {
  readonly name: JobReceiverName;
}

/** The receivers that a scheduled backup notifies itself. Where castle's Alertmanager runs, only that notifies. */
export function listJobReceivers(castle: AlertSections): readonly NamedEndpoint[] {
  if (castle.backup.schedule === undefined || isMonitored(castle)) return [];
  return JOB_RECEIVERS.flatMap((name) => {
    const receiver = castle.monitoring?.receivers?.[name];
    if (receiver === undefined) return [];
    return { name, ...("url" in receiver ? receiver : { url: receiver }) };
  });
}

export interface IdleReceiver {
  readonly name: string;
  /** The key in castle.yaml. */
  readonly key: string;
  readonly hint: string;
}

/** The receivers, and the heartbeat, to which nothing in the cluster would send anything. */
export function listIdleReceivers(castle: Castle): readonly IdleReceiver[] {
  const { monitoring } = castle;
  if (monitoring === undefined || isMonitored(castle)) return [];
  const prometheus = "set monitoring.prometheus: true, which needs gitops";
  const notified = new Set<string>(listJobReceivers(castle).map(({ name }) => name));
  const receivers = listWrittenReceivers(castle).flatMap((name): IdleReceiver | [] => {
    if (notified.has(name)) return [];
    if (name === "webhook" && monitoring.webhook !== undefined)
      return { name, key: "monitoring.webhook", hint: `use monitoring.receivers.webhook, or ${prometheus}` };
    const other = JOB_RECEIVERS.some((one) => one === name)
      ? "set backup.schedule"
      : "use ntfy, discord, slack, or webhook";
    return { name, key: `monitoring.receivers.${name}`, hint: `${other}, or ${prometheus}` };
  });
  const heartbeat = { name: "heartbeat", key: "monitoring.heartbeat", hint: prometheus };
  return monitoring.heartbeat === undefined ? receivers : [...receivers, heartbeat];
}

export function findUnwatchedSchedule(castle: Castle): SpecWarning | undefined {
  const { schedule, ping, metrics } = castle.backup;
  if (schedule === undefined || ping !== undefined || metrics === true) return undefined;
  if (listReceiverNames(castle).length > 0 || listJobReceivers(castle).length > 0) return undefined;
  return {
    id: "backup-without-alerts",
    message: "nobody is notified if scheduled backups fail or stop",
    hint: "add monitoring.receivers, or set backup.ping to the URL of an outside monitor; see docs/tasks/alerts.md",
  };
}

export function findIdleMetrics({ backup }: Castle): SpecWarning | undefined {
  if (backup.metrics !== true || backup.schedule !== undefined) return undefined;
  return {
    id: "metrics-without-schedule",
    message: "backup.metrics: no effect without backup.schedule",
    hint: "set backup.schedule, or use backup.ping, which castle backup also calls",
  };
}

export function findWrittenTokens({ backup, monitoring }: Castle): readonly SpecWarning[] {
  const found = [
    ["backup.ping", backup.ping?.reveal(), adviseStoring("BACKUP_PING")],
    ["monitoring.heartbeat", monitoring?.heartbeat?.reveal(), adviseStoring("HEARTBEAT_URL")],
    ["monitoring.receivers.ntfy", monitoring?.receivers?.ntfy?.url.reveal(), adviseStoring("NTFY_URL")],
    ["monitoring.webhook", monitoring?.webhook, "write secret there, and set CASTLE_MONITORING_WEBHOOK once"],
  ] as const;
  return found.flatMap(([key, text, hint]) =>
    text === undefined || hasPlaceholder(text) || !hasToken(text)
      ? []
      : {
          id: "token-in-url",
          message: `${key} seems to contain a token, which anyone who reads castle.yaml can use`,
          hint,
        },
  );
}

/** On the public ntfy server, the name of a topic is its password. */
function hasToken(address: string): boolean {
  const { hostname, password = "", pathname = "", search = "" } = URL.parse(address) ?? {};
  if (hostname === "ntfy.sh" || password !== "" || /(?:token|key|auth|secret)=/i.test(search)) return true;
  return pathname.split("/").some((part) => part.length >= 10 && /\d|[a-z][A-Z]/.test(part));
}
