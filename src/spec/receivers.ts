import type { Secret } from "../support/secret.ts";

/** Each `Secret` has the text as castle.yaml has it, with its placeholders. `expandValues` replaces them. */
export interface Receivers {
  readonly ntfy?: { readonly url: Secret; readonly token?: Secret | undefined } | undefined;
  readonly discord?: Secret | undefined;
  readonly slack?: Secret | undefined;
  readonly telegram?: { readonly botToken: Secret; readonly chatId: number } | undefined;
  readonly pushover?: { readonly token: Secret; readonly userKey: Secret } | undefined;
  readonly email?: EmailReceiver | undefined;
  readonly pagerduty?: Secret | undefined;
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
