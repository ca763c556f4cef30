import { detectService } from "../../../spec/alerts.ts";
import type { Castle } from "../../../spec/castle.ts";
import { expandValues } from "../../../spec/locked-files.ts";
import { hasNtfyTemplate, type Receivers, type WebhookService } from "../../../spec/receivers.ts";
import type { Secret } from "../../../support/secret.ts";

export const CREDENTIALS_FOLDER = "/etc/alertmanager-webhook";
/** The receiver of `monitoring.webhook`, and of all alerts if there is no other. */
export const DEFAULT_RECEIVER = "castle";
export const HEARTBEAT = { alert: "Heartbeat", receiver: "heartbeat" } as const;
const WEBHOOK_KEY = "url";

/** A message lists this many alerts, which keeps it below ntfy's limit of 4 KiB. */
const LISTED_ALERTS = 5;

/** Returns the path at which Alertmanager reads a credential. */
type Mount = (key: string, written: Secret) => string;

/** Go templates for the title and the text. ntfy reads the same data as JSON, whose fields are in lowercase. */
function buildTemplates(cluster: string, { isJson = false, filter = "" } = {}) {
  const field = (name: string) => (isJson ? name.slice(0, 2).toLowerCase() + name.slice(2) : name);
  const isResolved = `eq ${field(".Status")} "resolved"`;
  const [summary, description] = ["summary", "description"].map(
    (name) => `or ${field(".Annotations")}.${name} ""${filter}`,
  );
  const alert = `{{ if ${isResolved} }}Resolved: {{ ${summary} }}{{ else }}{{ ${summary} }}\n{{ ${description} }}{{ end }}`;
  return {
    title: `${cluster}: {{ ${field(".CommonLabels")}.alertname }}{{ if ${isResolved} }} resolved{{ end }}`,
    text: `{{ range $i, $_ := ${field(".Alerts")} }}{{ if lt $i ${LISTED_ALERTS} }}{{ if $i }}\n\n{{ end }}${alert}{{ else if eq $i ${LISTED_ALERTS} }}\n\nand more{{ end }}{{ end }}`,
  };
}

/** ntfy formats Alertmanager's JSON with the templates in the query. A URL that has its own stays as it is. */
function addNtfyTemplates(cluster: string, url: string): string {
  if (hasNtfyTemplate(url)) return url;
  const { title, text } = buildTemplates(cluster, { isJson: true });
  const query = new URLSearchParams({ template: "yes", title, message: text });
  return `${url}${url.includes("?") ? "&" : "?"}${query.toString()}`;
}

function buildWebhook(cluster: string, service: WebhookService | undefined, file: string, more?: object) {
  const { title, text } = buildTemplates(cluster);
  if (service === "discord") return listConfig("discord", { webhook_url_file: file, title, message: text });
  if (service === "slack") {
    // In Slack, angle brackets make links and mentions.
    const filter = ' | reReplaceAll "&" "&amp;" | reReplaceAll "<" "&lt;" | reReplaceAll ">" "&gt;"';
    const message = {
      title,
      title_link: "",
      fallback: title,
      text: buildTemplates(cluster, { filter }).text,
    };
    return listConfig("slack", { api_url_file: file, ...message });
  }
  // ntfy reads at most 32 KiB.
  const limit = service === "ntfy" && { max_alerts: LISTED_ALERTS + 1 };
  return listConfig("webhook", { url_file: file, ...limit, ...more });
}

const buildBearerLogin = (file: string) => ({ http_config: { authorization: { credentials_file: file } } });

const listConfig = (kind: string, config: object) => ({
  [`${kind}_configs`]: [{ send_resolved: true, ...config }],
});

const chooseBySeverity = (then: string, otherwise: string) =>
  `{{ if and (eq .Status "firing") (eq .CommonLabels.severity "critical") }}${then}{{ else }}${otherwise}{{ end }}`;

function buildServices(cluster: string, receivers: Receivers, mount: Mount) {
  const { ntfy, discord, slack, webhook, telegram, pushover, email, pagerduty } = receivers;
  const { title, text } = buildTemplates(cluster);
  const login = ntfy?.token && buildBearerLogin(mount("ntfy-token", ntfy.token));
  return {
    ntfy: ntfy && buildWebhook(cluster, "ntfy", mount("ntfy", ntfy.url), login),
    discord: discord && buildWebhook(cluster, "discord", mount("discord", discord)),
    slack: slack && buildWebhook(cluster, "slack", mount("slack", slack)),
    webhook:
      webhook &&
      buildWebhook(
        cluster,
        undefined,
        mount("webhook", webhook.url),
        webhook.token && buildBearerLogin(mount("webhook-token", webhook.token)),
      ),
    telegram:
      telegram &&
      listConfig("telegram", {
        bot_token_file: mount("telegram", telegram.botToken),
        chat_id: telegram.chatId,
        parse_mode: "",
        message: `${title}\n\n${text}`,
      }),
    pushover:
      pushover &&
      listConfig("pushover", {
        token_file: mount("pushover", pushover.token),
        user_key_file: mount("pushover-user", pushover.userKey),
        title,
        message: text,
        url: "",
        priority: chooseBySeverity("1", "0"),
      }),
    email:
      email &&
      listConfig("email", {
        to: email.to,
        from: email.from,
        smarthost: email.smarthost,
        require_tls: email.requireTls ?? true,
        ...(email.password && {
          auth_username: email.username ?? email.from,
          auth_password_file: mount("email", email.password),
        }),
        headers: { Subject: title },
        html: "",
        text,
      }),
    pagerduty:
      pagerduty &&
      listConfig("pagerduty", {
        routing_key_file: mount("pagerduty", pagerduty),
        description: `${title}: {{ (index .Alerts 0).Annotations.summary }}`,
        severity: chooseBySeverity("critical", "warning"),
        source: cluster,
        client_url: "",
        details: { message: text },
      }),
  };
}

export interface AlertReceivers {
  readonly receivers: readonly { readonly name: string }[];
  readonly routes: readonly { readonly receiver: string }[];
  /** The files of Alertmanager's Secret. */
  readonly credentials: ReadonlyMap<string, Secret>;
}

/** The receivers and routes of alertmanager.yml, and the credentials that they read from files. */
export function buildReceivers({ name: cluster, monitoring }: Castle): AlertReceivers {
  const { webhook, webhookService, heartbeat, heartbeatToken, receivers = {} } = monitoring ?? {};
  const credentials = new Map<string, Secret>();
  const mount: Mount = (key, written) => {
    credentials.set(key, written);
    return `${CREDENTIALS_FOLDER}/${key}`;
  };
  const services = Object.entries(buildServices(cluster, receivers, mount)).flatMap(([name, configs]) =>
    configs === undefined ? [] : { name, ...configs },
  );
  const main = {
    name: DEFAULT_RECEIVER,
    ...(webhook !== undefined &&
      buildWebhook(
        cluster,
        webhookService ?? detectService(webhook),
        `${CREDENTIALS_FOLDER}/${WEBHOOK_KEY}`,
      )),
  };
  const login = heartbeatToken && buildBearerLogin(mount("heartbeat-token", heartbeatToken));
  const beat = heartbeat && {
    name: HEARTBEAT.receiver,
    webhook_configs: [{ send_resolved: false, url_file: mount("heartbeat", heartbeat), ...login }],
  };
  const notified = services.length === 0 || webhook === undefined ? services : [main, ...services];
  const routes = [
    // A repetition is due at each of the group's intervals.
    ...(beat
      ? [{ receiver: beat.name, matchers: [`alertname="${HEARTBEAT.alert}"`], repeat_interval: "50s" }]
      : []),
    ...notified.map(({ name }) => ({ receiver: name, continue: true })),
  ];
  return { receivers: [main, ...services, ...(beat ? [beat] : [])], routes, credentials };
}

/**
 * The files in `CREDENTIALS_FOLDER`, in plain text.
 * @param webhook the address that `monitoring.webhook` stands for
 * @throws CastleError secrets/no-value, secrets/unreadable
 */
export function buildCredentials(castle: Castle, webhook: Secret | undefined): Record<string, string> {
  const files = Object.fromEntries(
    [...buildReceivers(castle).credentials].map(([key, written]) => {
      const value = expandValues(castle, written).reveal();
      return [key, key === "ntfy" ? addNtfyTemplates(castle.name, value) : value];
    }),
  );
  const url = webhook?.reveal();
  if (url === undefined) return files;
  const isNtfy = detectService(url) === "ntfy";
  return { ...files, [WEBHOOK_KEY]: isNtfy ? addNtfyTemplates(castle.name, url.trim()) : url };
}
