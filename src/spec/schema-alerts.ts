import { z } from "zod";
import { section, text, yesOrNo, type Section } from "./schema-parts.ts";

/** Its content is checked after the placeholders are replaced; see alerts.ts. */
export function secretText(name: string): z.ZodString {
  return text(/\S/, `a placeholder in quotes, such as "\${${name}}"`);
}

/** The URL of an outside monitor, alone or with a bearer token. */
export function monitorSetting(
  urlName: string,
  tokenName: string,
): z.ZodUnion<readonly [z.ZodString, Section<{ url: z.ZodString; token: z.ZodString }>]> {
  const withToken = section({
    url: secretText(urlName).describe("The monitor's URL."),
    token: secretText(tokenName).describe("A bearer token, as Gatus needs it. The request is then a POST."),
  });
  return z.union([secretText(urlName), withToken], {
    error: "a URL, or a section with the keys url and token",
  });
}

const mailbox = String.raw`[^\s@,<>{}]+@[^\s@,<>{}]+`;

export const receiversSection = section({
  ntfy: z
    .union(
      [
        secretText("NTFY_URL"),
        section({
          url: secretText("NTFY_URL").describe("The URL of the topic."),
          token: secretText("NTFY_TOKEN").describe("An access token. Default: none.").optional(),
        }),
      ],
      { error: "the URL of a topic, or a section with the keys url and token" },
    )
    .describe("The URL of an ntfy topic, or the URL with an access token."),
  discord: secretText("DISCORD_URL").describe("The URL of a Discord webhook."),
  slack: secretText("SLACK_URL").describe("The URL of a Slack incoming webhook."),
  webhook: z
    .union(
      [
        secretText("WEBHOOK_URL"),
        section({
          url: secretText("WEBHOOK_URL").describe("The webhook's URL."),
          token: secretText("WEBHOOK_TOKEN").describe("A bearer token. Default: none.").optional(),
        }),
      ],
      { error: "a URL, or a section with the keys url and token" },
    )
    .describe("A URL that receives Alertmanager's JSON, or the URL with a bearer token."),
  telegram: section({
    botToken: secretText("TELEGRAM_TOKEN").describe("The bot's token."),
    chatId: z
      .int({ error: "the number of the chat, such as -1001234567890" })
      .refine((id) => id !== 0, { error: "the number of the chat, such as -1001234567890" })
      .describe("The chat that the bot writes to."),
  }).describe("A Telegram chat."),
  pushover: section({
    token: secretText("PUSHOVER_TOKEN").describe("The application's API token."),
    userKey: secretText("PUSHOVER_USER").describe("The user or group key."),
  }).describe("A Pushover user or group."),
  email: section({
    to: text(
      new RegExp(`^${mailbox}(?:, ?${mailbox})*$`),
      "an email address, or several with commas between them",
    ).describe("The recipients, separated by commas."),
    from: text(
      new RegExp(`^${mailbox}$`),
      "an email address without a name, such as castle@example.org",
    ).describe("The sender."),
    smarthost: text(/^[\w.-]+:\d{1,5}$/, "HOST:PORT, such as smtp.example.org:587").describe(
      "The SMTP server as HOST:PORT. Port 465 uses TLS, and other ports STARTTLS.",
    ),
    username: text(/^[^\s${}]+$/, "a user name without spaces or placeholders")
      .describe("The SMTP user. Default: the sender, if there is a password.")
      .optional(),
    password: secretText("SMTP_PASSWORD").describe("The SMTP password. Default: no login.").optional(),
    requireTls: yesOrNo.describe("Set to false for a relay without STARTTLS. Default: true.").optional(),
  }).describe("Email through an SMTP server."),
  pagerduty: secretText("PAGERDUTY_KEY").describe(
    "The integration key of a PagerDuty service (Events API v2).",
  ),
}).partial();
