import { X509Certificate } from "node:crypto";
import {
  type CertificateProgress,
  describeCertificates,
} from "../../../clients/kubernetes/certificate-progress.ts";
import {
  CertificateRequests,
  Certificates,
  Challenges,
  ClusterIssuers,
  Issuers,
  Orders,
} from "../../../clients/kubernetes/model/cert-manager.ts";
import { decodeSecret, Secrets } from "../../../clients/kubernetes/model/core.ts";
import type { ResourceKind } from "../../../clients/kubernetes/model/kind.ts";
import { type Api, listIfServed, tryFind } from "../../../clients/kubernetes/model/read.ts";
import { SITE_CERTIFICATE, siteNamespace } from "../../../manifests/platform/site-names.ts";
import type { Castle } from "../../../spec/castle.ts";
import { DAY_MS } from "../../../support/units.ts";

interface IssuedCertificate
  extends Pick<CertificateProgress, "error" | "message" | "nextTry" | "notAfter" | "state"> {
  /** The Secret that it is written to, as namespace/name. */
  readonly secret: string;
  /** The issuer named in the certificate. */
  readonly issuer?: string;
  /** Whole days; absent if there is no certificate. */
  readonly daysLeft?: number;
}

export interface CertificateState extends IssuedCertificate {
  readonly site: string;
  readonly host: string;
}

/** A certificate that the user's workloads requested from cert-manager. */
export interface OwnCertificate extends IssuedCertificate {
  readonly hosts: readonly string[];
}

interface ReadOptions {
  readonly now: Date;
  readonly signal?: AbortSignal | undefined;
}

export interface ClusterCertificates {
  /** The site certificates, in spec order. */
  readonly sites: readonly CertificateState[];
  /** Sorted by their Secrets. */
  readonly own: readonly OwnCertificate[];
}

/** The state and issuer of every certificate. @throws CastleError kubernetes/… */
export async function readCertificates(
  api: Api,
  castle: Castle,
  { now, signal }: ReadOptions,
): Promise<ClusterCertificates> {
  const found = await readProgress(api, signal);
  const sites = describeSites(castle, found, now);
  const ofSites = new Set(sites.map(({ secret }) => secret));
  const own = [...found]
    .filter(([secret]) => !ofSites.has(secret))
    .map(([secret, one]): OwnCertificate => ({ hosts: one.hosts, ...describeIssued(secret, one, now) }))
    .toSorted((one, other) => one.secret.localeCompare(other.secret));
  const nameIssuer = async <T extends IssuedCertificate>(one: T): Promise<T> => {
    const issuer = one.state === "valid" ? await readIssuer(api, one.secret, signal) : undefined;
    return issuer === undefined ? one : { ...one, issuer };
  };
  return {
    sites: await Promise.all(sites.map(nameIssuer)),
    own: await Promise.all(own.map(nameIssuer)),
  };
}

/**
 * The state of every certificate that the spec requires, in spec order, without the issuer.
 * @throws CastleError kubernetes/…
 */
export async function readCertificateStates(
  api: Api,
  castle: Castle,
  { now, signal }: ReadOptions,
): Promise<readonly CertificateState[]> {
  if (castle.ingress?.tls === undefined || castle.sites === undefined) return [];
  return describeSites(castle, await readProgress(api, signal), now);
}

function describeSites(
  { ingress, sites = [] }: Castle,
  found: ReadonlyMap<string, CertificateProgress>,
  now: Date,
): readonly CertificateState[] {
  if (ingress?.tls === undefined) return [];
  return sites.map(({ name, host }) => {
    const secret = `${siteNamespace(name)}/${SITE_CERTIFICATE}`;
    return { site: name, host, ...describeIssued(secret, found.get(secret), now) };
  });
}

function describeIssued(
  secret: string,
  progress: CertificateProgress | undefined,
  now: Date,
): IssuedCertificate {
  if (progress === undefined)
    return { secret, state: "pending", message: "cert-manager has not processed it yet" };
  const { state, message, error, nextTry, notAfter } = progress;
  const issued = { secret, state, message, error, nextTry };
  if (notAfter === undefined) return issued;
  return { ...issued, notAfter, daysLeft: Math.floor((Date.parse(notAfter) - now.getTime()) / DAY_MS) };
}

/** The common name of the authority that signed it. */
async function readIssuer(
  api: Api,
  secret: string,
  signal: AbortSignal | undefined,
): Promise<string | undefined> {
  const [namespace, name = ""] = secret.split("/");
  const found = await tryFind(api, Secrets, { namespace, name, signal });
  const chain = found && decodeSecret(found)["tls.crt"];
  if (chain === undefined) return undefined;
  const { issuer } = new X509Certificate(chain);
  return /^CN=(.*)$/m.exec(issuer)?.[1] ?? issuer.replaceAll("\n", ", ");
}

/** Keyed by the Secret's namespace/name; empty if cert-manager is not installed yet. */
export async function readProgress(
  api: Api,
  signal: AbortSignal | undefined,
): Promise<ReadonlyMap<string, CertificateProgress>> {
  const list = async (...kinds: readonly ResourceKind[]) =>
    (await Promise.all(kinds.map((kind) => listIfServed(api, kind, { signal })))).flatMap(
      (items) => items ?? [],
    );
  const certificates = await list(Certificates);
  if (certificates.length === 0) return new Map();
  const [requests, orders, challenges, issuers] = await Promise.all([
    list(CertificateRequests),
    list(Orders),
    list(Challenges),
    list(ClusterIssuers, Issuers),
  ]);
  const found = describeCertificates({ certificates, requests, orders, challenges, issuers });
  return new Map(found.map((one) => [`${one.namespace}/${one.secret}`, one]));
}
