import { withKubernetesApi } from "../../cluster/context/access.ts";
import type { CastleContext } from "../../cluster/context/context.ts";
import { findInfrastructure, requireInfrastructure } from "../../cluster/context/infrastructure.ts";
import { openSecretStore } from "../../cluster/context/secret-store.ts";
import { loadCastle } from "../../cluster/context/spec-file.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { type ClusterSecret, listCastleSecrets } from "../../clients/kubernetes/castle-secrets.ts";
import { castleHome } from "../../cluster/infrastructure/home.ts";
import { withLocalLock } from "../../cluster/change/lock/local-lock.ts";
import { queryRunningCluster } from "../../cluster/infrastructure/cluster-access.ts";
import { saveExternalVolumes } from "../../cluster/backup/recovery/external-volumes.ts";
import { saveNewCertificates } from "../../cluster/platform/certificates/saved-certificates.ts";
import { siteIssuer } from "../../manifests/platform/issuers.ts";
import { listOwnRecipients, OWN_KEYS } from "../../clients/secrets/own-keys.ts";
import { SOPS_KEY, sopsRecipient } from "../../clients/secrets/sops.ts";
import type { KeptSecret, SecretStore } from "../../clients/secrets/store.ts";
import type { FileFlags, OutputFlags } from "../flags.ts";
import { createCommand } from "../output.ts";
import { formatTable } from "../table.ts";
import { compareSecrets, fetchSecrets } from "../../cluster/context/current-secrets.ts";

/** Errors of a cluster that is down or not created yet. */
const UNREACHABLE_CODES = new Set(["lifecycle/not-raised", "kubernetes/unreachable"]);

export const listSecrets = createCommand(async (context, { file }: FileFlags & OutputFlags) => {
  const castleContext = await loadCastle(context, file);
  const store = openSecretStore(castleContext);
  const secrets = await store.list();
  // An unreachable store only lists the local copy, which may lack the key.
  const recipient = secrets.some(({ name }) => name === SOPS_KEY) ? await sopsRecipient(store) : undefined;
  const own = secrets.some(({ name }) => name === OWN_KEYS) ? await listOwnRecipients(store) : [];
  const cluster = await readClusterSecrets(castleContext, store);
  const unreachable = "silent" in cluster ? cluster.silent : undefined;
  const inCluster = "silent" in cluster ? [] : cluster.secrets;
  return {
    kind: "CastleSecrets",
    data: {
      castle: castleContext.castle.name,
      store: store.description,
      secrets,
      ...(recipient === undefined ? {} : { sopsRecipient: recipient }),
      ...(own.length === 0 ? {} : { ownSopsRecipients: own }),
      cluster: inCluster,
      ...(unreachable === undefined ? {} : { silent: unreachable }),
    },
    text: [
      `Secret store: ${store.description}`,
      secrets.length === 0 ? "No secrets yet" : formatTable([["SECRET", "STORED"], ...secrets.map(toRow)]),
      ...(recipient === undefined
        ? []
        : ["", `To encrypt your own secrets for Git: sops encrypt --age ${recipient}`]),
      ...own.map((key) => `Flux also decrypts with your key for ${key}`),
      "",
      unreachable === undefined ? "Secrets in the cluster:" : `The cluster was not queried: ${unreachable}`,
      ...(inCluster.length === 0
        ? []
        : [
            formatTable([
              ["NAMESPACE", "SECRET", "CREATED"],
              ...inCluster.map(({ namespace, name, created }) => [namespace, name, created]),
            ]),
          ]),
    ].join("\n"),
    exit: secrets.some(({ pending }) => pending) ? 3 : 0,
  };
});

function toRow({ name, kept, pending }: KeptSecret): string[] {
  return [name, pending ? `pending since ${kept}: castle secrets sync` : kept];
}

async function readClusterSecrets(
  context: CastleContext,
  store: SecretStore,
): Promise<{ readonly secrets: readonly ClusterSecret[] } | { readonly silent: string }> {
  try {
    return {
      secrets: await withKubernetesApi(context, store, (api) => listCastleSecrets(api, context.signal)),
    };
  } catch (error) {
    // The list of the store is still useful if the kubeconfig cannot be read.
    if (
      error instanceof CastleError &&
      (UNREACHABLE_CODES.has(error.code) || error.code.startsWith("secrets/"))
    ) {
      return { silent: error.message };
    }
    throw error;
  }
}

export const syncSecrets = createCommand(async (context, { file }: FileFlags & OutputFlags) => {
  const castleContext = await loadCastle(context, file);
  const { castle, folder } = castleContext;
  await fetchSecrets(castleContext);
  const { lock } = await castleHome(folder, castle.name);
  return withLocalLock(lock, "secrets sync", async () => {
    const store = openSecretStore(castleContext);
    await compareSecrets(castleContext, { store });
    const written = await store.sync();
    const certificates = await saveClusterCertificates(castleContext, store);
    const names = [...written, ...certificates.map((host) => `certificate-${host}`)];
    if (await saveClusterVolumes(castleContext, store)) names.push("external-volumes");
    return {
      kind: "SecretsSynced",
      data: { castle: castle.name, store: store.description, written: names },
      text:
        names.length === 0
          ? `${store.description} is up to date`
          : `Written to ${store.description}: ${names.join(", ")}`,
    };
  });
});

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
