import { type ClusterSecret, listCastleSecrets } from "../../clients/kubernetes/castle-secrets.ts";
import { listOwnRecipients, OWN_KEYS } from "../../clients/secrets/own-keys.ts";
import { SOPS_KEY, sopsRecipient } from "../../clients/secrets/sops.ts";
import type { SecretName } from "../../formats/secrets/names.ts";
import type { SecretStore, KeptSecret } from "../../clients/secrets/store.ts";
import { saveExternalVolumes } from "../../cluster/backup/restore/external-volumes.ts";
import { withKubernetesApi } from "../../cluster/secrets/access.ts";
import type { CastleContext } from "../../cluster/context/context.ts";
import { compareSecrets, fetchSecrets } from "../../cluster/secrets/current-secrets.ts";
import { findInfrastructure, requireInfrastructure } from "../../cluster/hypervisor/infrastructure.ts";
import { listStoreFiles, openPlainFile, openSecretStore } from "../../cluster/secrets/secret-store.ts";
import { queryRunningCluster } from "../../cluster/infrastructure/cluster-access.ts";
import { saveNewCertificates } from "../../cluster/platform/certificates/saved-certificates.ts";
import { siteIssuer } from "../../manifests/platform/issuers.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { withStoreLock } from "./store-lock.ts";

/** Errors of a cluster that is down or not created yet. */
const UNREACHABLE_CODES = new Set(["lifecycle/not-raised", "kubernetes/unreachable"]);

export interface SecretListing {
  readonly inCluster: readonly ClusterSecret[];
  readonly unreachable?: string | undefined;
  readonly store: string;
  readonly secrets: readonly KeptSecret[];
  readonly recipient: string | undefined;
  readonly own: readonly string[];
}

/** Lists the entries of the store, and the Secrets that castle created in the cluster. */
export async function listSecrets(context: CastleContext): Promise<SecretListing> {
  const store = openSecretStore(context);
  const secrets = await store.list();
  // An unreachable store only lists the local copy, which may lack the key.
  const recipient = secrets.some(({ name }) => name === SOPS_KEY) ? await sopsRecipient(store) : undefined;
  const own = secrets.some(({ name }) => name === OWN_KEYS) ? await listOwnRecipients(store) : [];
  return { store: store.description, secrets, recipient, own, ...(await readClusterSecrets(context, store)) };
}

async function readClusterSecrets(
  context: CastleContext,
  store: SecretStore,
): Promise<{ readonly inCluster: readonly ClusterSecret[]; readonly unreachable?: string }> {
  try {
    return {
      inCluster: await withKubernetesApi(context, store, (api) => listCastleSecrets(api, context.signal)),
    };
  } catch (error) {
    // The list of the store is still useful if the kubeconfig cannot be read.
    if (!(error instanceof CastleError)) throw error;
    if (!UNREACHABLE_CODES.has(error.code) && !error.code.startsWith("secrets/")) throw error;
    return { inCluster: [], unreachable: error.message };
  }
}

export interface SyncResult {
  readonly store: string;
  readonly written: readonly string[];
}

/**
 * Writes to the store what only this computer or the cluster has. `written` has the names of those entries.
 * @param drop the name of a value to take out of the queue first
 */
export async function syncSecrets(context: CastleContext, drop?: string): Promise<SyncResult> {
  await fetchSecrets(context);
  return withStoreLock(context, "secrets sync", async () => {
    if (drop !== undefined) await dropQueued(context, drop);
    const store = openSecretStore(context);
    await compareSecrets(context, { store });
    const written = await store.sync();
    const certificates = await saveClusterCertificates(context, store);
    const names = [...written, ...certificates.map((host) => `certificate-${host}`)];
    if (await saveClusterVolumes(context, store)) names.push("external-volumes");
    return { store: store.description, written: names };
  });
}

/** Only values can be dropped, because the cluster may already use a queued key. */
async function dropQueued(context: CastleContext, given: string): Promise<void> {
  const [, , path] = listStoreFiles(context);
  const queue = openPlainFile(context, path);
  const isQueued = async (name: SecretName) => (await queue.get(name)) !== undefined;
  const name = `value-${given.replace(/^value-/, "")}` as const;
  const copy = (await isQueued(name))
    ? await openSecretStore(context, () => {}).archiveValue?.(name)
    : undefined;
  // Opening the store has written the entries that it accepts, so check again.
  const message = (await isQueued(name))
    ? `Dropped ${name} from the queue`
    : "No queued value has that name, so nothing was dropped";
  await queue.remove([name]);
  context.report({
    type: "warning",
    message,
    hint: copy === undefined ? "castle secrets list" : `to read it: castle secrets get ${copy} FILE`,
  });
}

async function saveClusterVolumes(context: CastleContext, store: SecretStore): Promise<boolean> {
  const infrastructure = await findInfrastructure(context);
  if (infrastructure === undefined) return false;
  const run = { infrastructure, store, signal: context.signal };
  return (
    (await queryRunningCluster(run, (api, signal) => saveExternalVolumes({ store, signal }, api))) === true
  );
}

/** If the cluster does not respond, the next run saves its certificates. */
async function saveClusterCertificates(
  context: CastleContext,
  store: SecretStore,
): Promise<readonly string[]> {
  const { castle, now, report, signal } = context;
  const { sites = [] } = castle;
  const issuer = siteIssuer(castle, undefined)?.name;
  if (issuer === undefined) return [];
  try {
    return await withKubernetesApi(context, store, async (api) => {
      const { roots } = await requireInfrastructure(context);
      return saveNewCertificates({ api, store, sites, issuer, now: now(), roots, signal });
    });
  } catch (error) {
    if (!(error instanceof CastleError) || !UNREACHABLE_CODES.has(error.code)) throw error;
    report({ type: "warning", message: `Certificates were not saved: ${error.message}` });
    return [];
  }
}
