import type { KubernetesApi } from "../../../clients/kubernetes/api.ts";
import type { SecretName } from "../../../formats/secrets/names.ts";
import type { SecretStore } from "../../../clients/secrets/store.ts";
import { runStep } from "../../../support/journal/step.ts";
import { siteIssuer } from "../../../manifests/platform/issuers.ts";
import { SITE_CERTIFICATE, siteNamespace } from "../../../manifests/platform/site-names.ts";
import { siteTrust } from "../../../manifests/platform/site-trust.ts";
import { queryRunningCluster } from "../../infrastructure/cluster-access.ts";
import type { CastleRun } from "../../infrastructure/castle-run.ts";
import type { PlatformEndpoints } from "../../infrastructure/infrastructure.ts";
import {
  type Certificate,
  isIssuedBy,
  serializeCertificate,
  parseSavedCertificate,
  validUntil,
  type SiteHost,
  readClusterCertificate,
  createTlsSecret,
} from "./certificate.ts";
import {
  readWorkloadCertificates,
  restoreWorkloadCertificates,
  saveWorkloadCertificates,
} from "./workload-certificates.ts";

export interface CertificateContext {
  readonly api: Pick<KubernetesApi, "call">;
  readonly store: SecretStore;
  readonly sites: readonly SiteHost[];
  /** Name of the issuer that the sites' certificates come from. */
  readonly issuer: string;
  readonly now: Date;
  /** PEM of the authority's current roots if they are not publicly known; saved with the certificates it issued. */
  readonly roots?: string | undefined;
  readonly signal?: AbortSignal | undefined;
}

/**
 * Saves every certificate of the cluster that is newer than the one in the secret store.
 * @returns what was saved: the sites' hosts, and the names of others
 */
export async function saveNewCertificates(context: CertificateContext): Promise<readonly string[]> {
  const { api, store, sites, issuer, now, roots, signal } = context;
  const newer = await Promise.all(
    sites.map(async (site) => {
      const found = await readClusterCertificate(api, site, issuer, signal);
      const until = found === undefined ? undefined : validUntil(found, now);
      if (found === undefined || until === undefined) return [];
      const saved = await readSavedCertificate(store, site);
      const savedUntil = saved?.directory === found.directory ? validUntil(saved, now) : undefined;
      return savedUntil !== undefined && savedUntil >= until ? [] : [found];
    }),
  );
  const others = await saveWorkloadCertificates(context);
  const certificates = newer.flat();
  if (certificates.length === 0) return others;
  const entries = certificates.map((one) => [secretName(one.host), serializeCertificate({ ...one, roots })]);
  await store.put(Object.fromEntries(entries));
  return [...certificates.map(({ host }) => host), ...others];
}

/** PEM of the roots that the saved certificates need; undefined: they are publicly known. */
async function readSavedRoots({ store, sites }: CertificateContext): Promise<string | undefined> {
  const saved = [
    ...(await Promise.all(sites.map((site) => readSavedCertificate(store, site)))),
    ...(await readWorkloadCertificates(store)),
  ];
  const roots = [...new Set(saved.flatMap((certificate) => certificate?.roots ?? []))];
  return roots.length === 0 ? undefined : roots.join("\n");
}

/**
 * Puts saved certificates into a cluster that has none, before anything there orders new ones, because an ACME server
 * issues only a few a week. Certificates from another directory would be replaced immediately, and those under a root
 * that is no longer trusted would never be, so neither is restored.
 * @returns the hosts whose certificates were restored
 */
export async function restoreCertificates(
  context: CertificateContext & { readonly directory: string },
): Promise<readonly string[]> {
  const { api, store, sites, issuer, directory, now, roots, signal } = context;
  const restored = await Promise.all(
    sites.map(async (site) => {
      const saved = await readSavedCertificate(store, site);
      if (saved?.directory !== directory || validUntil(saved, now) === undefined) return [];
      // The roots that were saved with it become trusted again.
      if (roots !== undefined && !isIssuedBy(saved, `${roots}\n${saved.roots ?? ""}`)) return [];
      const place = { namespace: siteNamespace(site.name), name: SITE_CERTIFICATE };
      return (await createTlsSecret(api, place, { ...saved, issuer }, signal)) ? [site.host] : [];
    }),
  );
  return [...restored.flat(), ...(await restoreWorkloadCertificates(context))];
}

async function readSavedCertificate(
  store: SecretStore,
  { host }: SiteHost,
): Promise<Certificate | undefined> {
  const saved = await store.get(secretName(host));
  const certificate = saved === undefined ? undefined : parseSavedCertificate(saved);
  return certificate?.host === host ? certificate : undefined;
}

function secretName(host: string): SecretName {
  return `certificate-${host}`;
}

/** Saves the certificates that were renewed since the last `up`, which would be lost with the machines. */
export async function saveCertificates(run: CastleRun): Promise<void> {
  const { castle, infrastructure, store, report } = run;
  const { sites = [] } = castle;
  const issuer = siteIssuer(castle, undefined)?.name;
  if (issuer === undefined) return;
  if ((await store.get("kubeconfig")) === undefined) return;
  await runStep(report, { id: "keep-certificates", title: "Certificates saved" }, async () => {
    const hosts = await queryRunningCluster(run, (api, signal) =>
      saveNewCertificates({ api, store, sites, issuer, now: run.now(), roots: infrastructure.roots, signal }),
    );
    if (hosts === undefined) return { detail: "the cluster does not respond", incomplete: true };
    return { detail: hosts.length === 0 ? "no new certificates" : hosts.join(", ") };
  });
}

/** The lab's certificate authority, if there is one, with all roots that visitors have to trust. */
export interface AcmeAuthority {
  readonly acme: PlatformEndpoints["acme"] | undefined;
}

/** Restores saved certificates before Flux installs the controller that would order new ones. */
export async function restoreSavedCertificates(
  { castle, store, now, signal }: CastleRun,
  api: KubernetesApi,
  { acme }: PlatformEndpoints,
): Promise<AcmeAuthority & { readonly restored: readonly string[] }> {
  const { sites = [] } = castle;
  const issuer = siteIssuer(castle, acme);
  if (issuer === undefined) return { restored: [], acme };
  const { name, directory } = issuer;
  const context = { api, store, sites, issuer: name, now: now(), signal };
  const { ca } = siteTrust(castle, acme?.roots);
  const restored = await restoreCertificates({ ...context, roots: ca, directory });
  const roots = acme === undefined ? undefined : await readSavedRoots(context);
  if (acme === undefined || roots === undefined) return { restored, acme };
  return { restored, acme: { ...acme, roots: await acme.addRoots(roots) } };
}

/** Saves certificates that were issued or renewed. */
export async function saveIssuedCertificates(
  { castle, store, now, signal }: CastleRun,
  api: KubernetesApi,
  { acme }: AcmeAuthority,
): Promise<readonly string[]> {
  const { sites = [] } = castle;
  const issuer = siteIssuer(castle, acme)?.name ?? "";
  return saveNewCertificates({ api, store, sites, issuer, now: now(), roots: acme?.roots, signal });
}
