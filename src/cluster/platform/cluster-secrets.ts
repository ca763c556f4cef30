import { ownSecret } from "../../clients/kubernetes/castle-secrets.ts";
import type { KubernetesObject } from "../../clients/kubernetes/object.ts";
import { buildCiliumValues } from "../../manifests/platform/cilium-values.ts";
import { CILIUM_VALUES_SECRET } from "../../manifests/platform/cilium.ts";
import { FLUX_NAMESPACE } from "../../manifests/platform/flux-controller.ts";
import { saveGivenSecret, type ValueRun } from "../../clients/secrets/values.ts";
import { Secret } from "../../support/secret.ts";
import type { CastleRun } from "../infrastructure/castle-run.ts";
import { applyObjects } from "../../clients/kubernetes/apply.ts";
import type { KubernetesApi } from "../../clients/kubernetes/api.ts";
import { ensurePullSecret, pullSecretName, type PullLogin } from "../../clients/kubernetes/pull-secret.ts";
import { siteNamespace } from "../../manifests/platform/site-names.ts";
import type { SecretStore } from "../../clients/secrets/store.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { webhookSecret } from "../../manifests/platform/monitoring/alertmanager.ts";
import { monitoringNamespace } from "../../manifests/platform/monitoring/monitoring.ts";
import { buildCredentials } from "../../manifests/platform/monitoring/receivers.ts";
import { isMonitored } from "../../spec/monitoring.ts";
import { GIT_SECRET, type GitAccess } from "./gitops/git-access.ts";
import { buildSopsSecret, type KeysRun, saveClusterKeys } from "./sops-secret.ts";
import { readReplaceableRecord } from "../../clients/secrets/record.ts";
import { pullCredentialsShape } from "../../formats/secrets/pull-credentials.ts";

/** The Secrets that Flux needs before it reads the repository. Their keys are in the secret store. */
export async function buildFluxSecrets(
  run: KeysRun,
  { secret }: GitAccess,
): Promise<readonly KubernetesObject[]> {
  await saveClusterKeys(run);
  return [
    await buildSopsSecret(run.store),
    ...(secret === undefined ? [] : [ownSecret({ namespace: FLUX_NAMESPACE, name: GIT_SECRET }, secret)]),
  ];
}

/** Cilium's values for Flux, if they must stay out of Git. */
export function buildCiliumSecrets({ castle }: Pick<CastleRun, "castle">): readonly KubernetesObject[] {
  if (castle.network.cilium?.encrypted !== true) return [];
  return [ownSecret(CILIUM_VALUES_SECRET, { "values.yaml": JSON.stringify(buildCiliumValues(castle)) })];
}

/** Saves the credentials for a site's image, so that `castle up` can redeploy the site without its author's login. */
export async function savePullLogin(
  store: SecretStore,
  site: string,
  { scope, username, password }: PullLogin,
): Promise<void> {
  const saved = JSON.stringify({ scope, username, password: password.reveal() });
  await store.put({ [`pull-${site}`]: new Secret(saved) });
}

interface SavedLogins {
  /** The names of the sites. */
  readonly sites: readonly string[];
  readonly store: SecretStore;
  readonly signal: AbortSignal;
}

/**
 * Restores the saved credentials in the cluster before Flux creates the pods that need them.
 * @returns the names of the sites
 */
export async function restorePullSecrets(
  { sites, store, signal }: SavedLogins,
  api: KubernetesApi,
): Promise<readonly string[]> {
  const restored = await Promise.all(
    sites.map(async (site) => {
      const login = await readPullLogin(store, site);
      if (login === undefined) return [];
      const namespace = siteNamespace(site);
      // Flux adds the rest of the namespace.
      const bare = { apiVersion: "v1", kind: "Namespace", metadata: { name: namespace } };
      await applyObjects(api, [bare], { signal });
      const place = { namespace, account: "default", name: pullSecretName(site) };
      await ensurePullSecret(api, place, login, signal);
      return [site];
    }),
  );
  return restored.flat();
}

async function readPullLogin(store: SecretStore, site: string): Promise<PullLogin | undefined> {
  const found = await readReplaceableRecord(store, `pull-${site}`, pullCredentialsShape);
  return found === undefined ? undefined : { ...found, password: new Secret(found.password) };
}

/**
 * The Secret with the credentials of the alert receivers, and its namespace, which Flux takes over later.
 * @param provided an address from outside the spec; it is saved for later runs
 * @throws CastleError platform/webhook-unknown, secrets/…
 */
export async function buildWebhookObjects(
  run: ValueRun,
  provided: Secret | undefined,
): Promise<readonly KubernetesObject[]> {
  const { castle } = run;
  if (!isMonitored(castle)) return [];
  if (castle.monitoring?.webhook === "secret" && provided !== undefined)
    await saveGivenSecret(run, "monitoring-webhook", provided);
  const files = await readAlertCredentials(run);
  return Object.keys(files).length === 0 ? [] : [monitoringNamespace(), webhookSecret(files)];
}

/** The content of that Secret. @throws CastleError platform/webhook-unknown, secrets/… */
export async function readAlertCredentials({
  castle,
  store,
}: Pick<ValueRun, "castle" | "store">): Promise<Record<string, string>> {
  const configured = castle.monitoring?.webhook;
  if (configured !== "secret")
    return buildCredentials(castle, configured === undefined ? undefined : new Secret(configured));
  const address = await store.get("monitoring-webhook");
  if (address !== undefined) return buildCredentials(castle, address);
  throw new CastleError("platform/webhook-unknown", {
    message: `castle.yaml expects the webhook URL in the secret store, but ${store.description} has none`,
    hint: "CASTLE_MONITORING_WEBHOOK=https://… castle up: needed only once, because the value is saved in the secret store",
  });
}
