import { isFailure } from "../../../support/errors/failure.ts";
import { Kustomizations } from "../../../clients/flux/model.ts";
import { Certificates } from "../../../clients/kubernetes/model/cert-manager.ts";
import { Namespaces, Secrets } from "../../../clients/kubernetes/model/core.ts";
import { find, listIfServed, tryFind } from "../../../clients/kubernetes/model/read.ts";
import { FLUX_NAMESPACE } from "../../../manifests/platform/flux-controller.ts";
import { KEPT_SYNC_NAME, SYNC_NAME } from "../../../manifests/platform/flux-sync.ts";
import { ISSUER_ANNOTATION, ISSUER_KIND } from "../../../manifests/platform/issuers.ts";
import { siteNamespace } from "../../../manifests/platform/site-names.ts";
import { type SecretName, FINISHED } from "../../../formats/secrets/names.ts";
import { Secret } from "../../../support/secret.ts";
import { createTlsSecret, isIssuedBy, parseTlsSecret, validUntil } from "./certificate.ts";
import type { CertificateContext } from "./saved-certificates.ts";
import { readReplaceableRecord } from "../../../clients/secrets/record.ts";
import {
  workloadCertificateShape,
  type WorkloadCertificate,
} from "../../../formats/secrets/workload-certificate.ts";

/**
 * Flux sets this label on objects that it applies, and cert-manager copies it. Such certificates are requested again
 * after a rebuild.
 */
const FROM_GIT = ["kustomize.toolkit.fluxcd.io/name", "helm.toolkit.fluxcd.io/name"];

/**
 * Saves the certificates that the sites' issuer issued for other objects from Git: castle's Gateway and the user's
 * Ingresses.
 * @returns their names in the secret store, without the prefix
 */
export async function saveWorkloadCertificates(context: CertificateContext): Promise<readonly string[]> {
  const { api, store, sites, issuer, now, roots, signal } = context;
  const found = await listIfServed(api, Certificates, { signal });
  const ofSites = new Set(sites.map(({ name }) => siteNamespace(name)));
  const wanted = (found ?? []).filter(
    ({ metadata: { namespace, labels }, spec: { issuerRef } }) =>
      !ofSites.has(namespace) &&
      FROM_GIT.some((label) => label in labels) &&
      issuerRef.kind === ISSUER_KIND &&
      issuerRef.name === issuer,
  );
  const newer = await Promise.all(
    wanted.map(async ({ metadata: { namespace }, spec: { secretName: secret } }) => {
      const tls = parseTlsSecret(await find(api, Secrets, { namespace, name: secret, signal }));
      if (tls?.annotations[ISSUER_ANNOTATION] !== issuer) return [];
      const { chain, key } = tls;
      const name = storeName({ namespace, secret });
      const kept = await readReplaceableRecord(store, name, workloadCertificateShape);
      if (kept?.chain === chain || validUntil({ chain }, now) === undefined) return [];
      const value = JSON.stringify({
        namespace,
        secret,
        issuer,
        chain,
        key,
        roots,
      } satisfies Partial<WorkloadCertificate>);
      return [[name, new Secret(value)] as const];
    }),
  );
  if (newer.flat().length > 0) await store.put(Object.fromEntries(newer.flat()));
  return newer.flat().map(([name]) => name.replace(/^certificate-/, ""));
}

/** @returns the names of the Secrets that were put into the cluster, as namespace/name */
export async function restoreWorkloadCertificates(context: CertificateContext): Promise<readonly string[]> {
  const { api, issuer, now, roots, signal } = context;
  const findRoot = (name: string) =>
    tryFind(api, Kustomizations, { namespace: FLUX_NAMESPACE, name, signal });
  const all = await readWorkloadCertificates(context.store);
  const hasFlux =
    all.length > 0 && ((await findRoot(SYNC_NAME)) ?? (await findRoot(KEPT_SYNC_NAME))) !== undefined;
  const restored = await Promise.all(
    all.map(async (saved) => {
      if (saved.issuer !== issuer || validUntil(saved, now) === undefined) return [];
      if (roots !== undefined && !isIssuedBy(saved, `${roots}\n${saved.roots ?? ""}`)) return [];
      const { namespace, secret, chain, key } = saved;
      // If Flux already runs, a missing namespace was removed with its application.
      if (hasFlux && (await tryFind(api, Namespaces, { name: namespace, signal })) === undefined) return [];
      const made = await createTlsSecret(
        api,
        { namespace, name: secret },
        { chain, key: new Secret(key), issuer },
        signal,
      ).catch((error: unknown) => {
        // For example in a namespace that is terminating. If it is still needed, cert-manager orders it again.
        if (isFailure(error) && error.details["status"] === 403) return false;
        throw error;
      });
      return made ? [`${namespace}/${secret}`] : [];
    }),
  );
  return restored.flat();
}

/** Clears the saved certificates of these namespaces, which a rebuild would otherwise create again. */
export async function forgetWorkloadCertificates(
  { store }: Pick<CertificateContext, "store">,
  namespaces: readonly string[],
): Promise<void> {
  const prefixes = namespaces.map((namespace) => storeName({ namespace, secret: "" }));
  const saved = (await store.list()).filter(({ name }) => prefixes.some((one) => name.startsWith(one)));
  if (saved.length > 0)
    await store.put(Object.fromEntries(saved.map(({ name }) => [name, new Secret(FINISHED)])));
}

export async function readWorkloadCertificates(
  store: CertificateContext["store"],
): Promise<readonly WorkloadCertificate[]> {
  const names = (await store.list()).flatMap(({ name }) => (isStoreName(name) ? [name] : []));
  const saved = await Promise.all(
    names.map((name) => readReplaceableRecord(store, name, workloadCertificateShape)),
  );
  return saved.filter((one) => one !== undefined);
}

/** Host names cannot contain underscores, so this never collides with a site's certificate. */
function storeName({ namespace, secret }: Pick<WorkloadCertificate, "namespace" | "secret">): SecretName {
  return `certificate-${namespace}_${secret}`;
}

function isStoreName(name: string): name is `certificate-${string}` {
  return /^certificate-[^_]+_[^_]+$/.test(name);
}
