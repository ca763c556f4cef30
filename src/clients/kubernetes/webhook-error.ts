import { CastleError } from "../../support/errors/castle-error.ts";
import { quoteForShell, quoteMessage } from "../../support/quote.ts";

const LIST_COMMAND =
  "castle kubectl -- get validatingwebhookconfigurations,mutatingwebhookconfigurations -o 'custom-columns=KIND:.kind,NAME:.metadata.name,WEBHOOKS:.webhooks[*].name'";

/** The admission webhook that the API server could not call, from its own message or that of `deadWebhookError`. */
export function findDeadWebhook(message: string): string | undefined {
  return /(?<=failed calling webhook ")[\w.-]+(?=")|(?<=^The admission webhook )[\w.-]+(?= does not respond)/.exec(
    message,
  )?.[0];
}

/**
 * The code is that of an API that is starting, because a webhook may be starting too, and callers retry both.
 * @param reason the API server's message
 * @param configuration KIND/NAME of the object that registers the webhook, if that is known
 * @returns undefined if the message has another cause
 */
export function deadWebhookError(
  object: string,
  reason: string,
  configuration?: string,
): CastleError | undefined {
  const webhook = findDeadWebhook(reason);
  if (webhook === undefined) return undefined;
  const name = configuration === undefined ? "KIND/NAME" : quoteForShell(configuration);
  const lookup = configuration === undefined ? ` To find KIND and NAME: ${LIST_COMMAND}.` : "";
  return new CastleError("kubernetes/unreachable", {
    message: `The admission webhook ${webhook} does not respond, so Kubernetes refuses the change to ${object}: ${quoteMessage(reason.replace(/^.*?failed calling webhook "[^"]*": /, ""))}`,
    hint: `repair the application that serves it; castle health shows its pods. If it cannot start, save the webhook's configuration and remove it: castle kubectl -- get ${name} -o yaml > webhook.yaml && castle kubectl -- delete ${name}.${lookup} That deletes no data, but its checks and defaults are off until you or the application create it again. Then run the same command again`,
    details: { webhook },
  });
}
