import type { Secret } from "../support/secret.ts";

/** Each `Secret` has the text as castle.yaml has it, with its placeholders. `expandValues` replaces them. */
export interface Receivers {
  readonly ntfy?: Endpoint | undefined;
  readonly discord?: Secret | undefined;
  readonly slack?: Secret | undefined;
  readonly webhook?: Endpoint | undefined;
  readonly telegram?: { readonly botToken: Secret; readonly chatId: number } | undefined;
  readonly pushover?: { readonly token: Secret; readonly userKey: Secret } | undefined;
  readonly email?: EmailReceiver | undefined;
  readonly pagerduty?: Secret | undefined;
}

export interface Endpoint {
  readonly url: Secret;
  /** A bearer token. */
  readonly token?: Secret | undefined;
}

interface EmailReceiver {
  readonly to: string;
  readonly from: string;
  readonly smarthost: string;
  readonly username?: string | undefined;
  readonly password?: Secret | undefined;
  readonly requireTls?: boolean | undefined;
}

export type WebhookService = "discord" | "slack" | "ntfy";

/** The receivers that a scheduled backup can notify without Alertmanager. */
export const JOB_RECEIVERS = ["ntfy", "discord", "slack", "webhook"] as const;
export type JobReceiverName = (typeof JOB_RECEIVERS)[number];

/** Such a URL makes ntfy format Alertmanager's JSON in the owner's own way. */
export function hasNtfyTemplate(url: string): boolean {
  return /[?&](?:x-)?(?:template|tpl)=/i.test(url);
}
