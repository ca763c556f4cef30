import { mergePatch, objectPath } from "../../../../clients/kubernetes/model/kind.ts";
import { type Api, tryList } from "../../../../clients/kubernetes/model/read.ts";
import { PersistentVolumeClaims } from "../../../../clients/kubernetes/model/storage.ts";
import { deadWebhookError, findDeadWebhook } from "../../../../clients/kubernetes/webhook-error.ts";
import { WEBHOOK_CONFIGURATIONS } from "../../../../clients/kubernetes/webhook-pods.ts";
import { getAt } from "../../../../spec/config-tree.ts";
import { type Claim, formatClaim } from "../../../../manifests/platform/storage/layout.ts";

/** The API server waits up to 30 seconds for a webhook. */
const TIMEOUT_MS = 35_000;

/**
 * Fails if a webhook that is down blocks changes to these claims. Longhorn's covers the claims of all classes, so not even
 * Kubernetes could bind a new one. Changes nothing. @throws CastleError kubernetes/unreachable
 */
export async function assertWebhooksRespond(
  api: Api,
  claims: readonly Claim[],
  signal: AbortSignal,
): Promise<void> {
  for (const claim of claims) {
    const path = `${objectPath(PersistentVolumeClaims, claim)}?dryRun=All`;
    const patch = mergePatch(path, { metadata: { name: claim.name } }, signal);
    const { body } = await api.call({ ...patch, timeout: TIMEOUT_MS, isCostly: true });
    const reason = String(getAt(body, "message"));
    const webhook = findDeadWebhook(reason);
    const configuration = webhook && (await findConfiguration(api, webhook, signal));
    const error = deadWebhookError(`the claim ${formatClaim(claim)}`, reason, configuration);
    if (error !== undefined) throw error;
  }
}

/** KIND/NAME. Undefined unless exactly one has a webhook of this name. */
async function findConfiguration(api: Api, webhook: string, signal: AbortSignal) {
  const lists = await Promise.all(WEBHOOK_CONFIGURATIONS.map((kind) => tryList(api, kind, { signal })));
  const [only, other] = lists
    .flatMap((items) => items ?? [])
    .filter(({ webhooks }) => webhooks.some(({ name }) => name === webhook));
  return only === undefined || other !== undefined
    ? undefined
    : `${only.kind.toLowerCase()}/${only.metadata.name}`;
}
