import { type KubernetesApi, withApi } from "../../clients/kubernetes/api.ts";
import { FLUX_NAMESPACE } from "../../manifests/platform/flux-controller.ts";
import { siteIssuer } from "../../manifests/platform/issuers.ts";
import { SITE_CERTIFICATE, siteNamespace } from "../../manifests/platform/site-names.ts";
import { SOPS_SECRET } from "../../manifests/platform/flux-sync.ts";
import { OWN_KEYS, readOwnKeys } from "../../clients/secrets/own-keys.ts";
import { SOPS_KEY } from "../../clients/secrets/sops.ts";
import type { SecretName } from "../../formats/secrets/names.ts";
import type { Secret } from "../../support/secret.ts";
import type { CastleRun } from "../infrastructure/castle-run.ts";
import { parseSavedCertificate, readClusterCertificate } from "./certificates/certificate.ts";
import { GIT_SECRET, readGitAccess } from "./gitops/git-access.ts";
import { fingerprint } from "./retired-credentials.ts";
import { readFluxSecret, SOPS_ENTRIES } from "./sops-secret.ts";

/** A secret that is both in the store and in the cluster, as fingerprints, never as values. */
export interface ComparedSecret {
  readonly name: SecretName;
  /** For example Secret flux-system/sops-age. */
  readonly object: string;
  readonly kept: string | undefined;
  readonly live: string | undefined;
}

type ComparisonRun = Pick<CastleRun, "castle" | "infrastructure" | "store" | "signal">;

export interface SecretComparison {
  readonly description: string;
  readonly pairs: readonly ComparedSecret[];
  /** Names of secrets that the store does not have yet. */
  readonly pending: readonly string[];
}

/**
 * Compares the secret store with the Secrets that castle itself creates in the cluster.
 * @throws CastleError secrets/…, kubernetes/…, lifecycle/not-raised
 */
export async function compareSecrets(
  run: ComparisonRun,
  kubeconfig: Secret | undefined,
): Promise<SecretComparison> {
  const { castle, store } = run;
  const pending = (await store.list()).flatMap((secret) => (secret.pending ? [secret.name] : []));
  const { description } = store;
  if (castle.gitops === undefined || kubeconfig === undefined) return { description, pairs: [], pending };
  return withApi(kubeconfig, async (api) => {
    const pairs = await Promise.all([
      sopsKey(run, api),
      gitLogin(run, api),
      ...(castle.ingress?.tls === undefined ? [] : (castle.sites ?? [])).map((site) =>
        certificate(run, api, site),
      ),
    ]);
    return {
      description,
      pairs: pairs.flat(),
      pending,
    };
  });
}

async function sopsKey(
  { store, signal }: ComparisonRun,
  api: KubernetesApi,
): Promise<readonly ComparedSecret[]> {
  const live = await readFluxSecret(api, SOPS_SECRET, signal);
  const hasOwn =
    (await store.list()).some(({ name }) => name === OWN_KEYS) && (await readOwnKeys(store)).length > 0;
  return Promise.all(
    (hasOwn ? ([SOPS_KEY, OWN_KEYS] as const) : ([SOPS_KEY] as const)).map(async (name) => ({
      name,
      object: `Secret ${FLUX_NAMESPACE}/${SOPS_SECRET}`,
      kept: fingerprint((await store.get(name))?.reveal()),
      live: fingerprint(live?.[SOPS_ENTRIES[name]]),
    })),
  );
}

async function gitLogin(run: ComparisonRun, api: KubernetesApi): Promise<readonly ComparedSecret[]> {
  const { secret } = await readGitAccess(run, await run.infrastructure.platform());
  if (secret === undefined) return [];
  const live = await readFluxSecret(api, GIT_SECRET, run.signal);
  return [
    {
      name: "gitops-credentials",
      object: `Secret ${FLUX_NAMESPACE}/${GIT_SECRET}`,
      kept: fingerprint(sorted(secret)),
      live: fingerprint(sorted(live)),
    },
  ];
}

async function certificate(
  { castle, store, signal }: ComparisonRun,
  api: KubernetesApi,
  site: { readonly name: string; readonly host: string },
): Promise<readonly ComparedSecret[]> {
  const name: SecretName = `certificate-${site.host}`;
  const issuer = siteIssuer(castle, undefined)?.name ?? "";
  const [kept, live] = await Promise.all([
    store.get(name),
    readClusterCertificate(api, site, issuer, signal),
  ]);
  // Not issued yet, so there is nothing to compare.
  if (live === undefined) return [];
  return [
    {
      name,
      object: `Secret ${siteNamespace(site.name)}/${SITE_CERTIFICATE}`,
      kept: fingerprint(kept === undefined ? undefined : parseSavedCertificate(kept)?.chain),
      live: fingerprint(live.chain),
    },
  ];
}

function sorted(words: Readonly<Record<string, string>> | undefined): string | undefined {
  if (words === undefined) return undefined;
  return JSON.stringify(Object.entries(words).toSorted(([one], [other]) => (one < other ? -1 : 1)));
}
