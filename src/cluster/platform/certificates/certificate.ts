import { X509Certificate } from "node:crypto";
import { z } from "zod";
import { decodeSecret, Namespaces, Secrets } from "../../../clients/kubernetes/model/core.ts";
import { listPath, mergePatch, objectPath, type ObjectOf } from "../../../clients/kubernetes/model/kind.ts";
import { type Api, tryFind } from "../../../clients/kubernetes/model/read.ts";
import { certificatesIn } from "../../../spec/certificate.ts";
import { Secret } from "../../../support/secret.ts";
import { parseJson } from "../../../support/json.ts";
import { CastleError } from "../../../support/errors/castle-error.ts";
import {
  CERTIFICATE_LABELS,
  type Issuer,
  ISSUER_ANNOTATION,
  issuerAnnotations,
} from "../../../manifests/platform/issuers.ts";
import { SITE_CERTIFICATE, siteNamespace } from "../../../manifests/platform/site-names.ts";
import { tryCall } from "../../../support/try-call.ts";
import { DIRECTORY_ANNOTATION } from "../../../formats/kubernetes-keys.ts";
import { siteCertificateShape } from "../../../formats/secrets/site-certificate.ts";

/** A host's certificate with its key, as stored in the cluster and in the secret store. */
export type Certificate = Readonly<Omit<z.infer<typeof siteCertificateShape>, "key"> & { key: Secret }>;

/** The format in the secret store. */
export function serializeCertificate({ host, directory, chain, key, roots }: Certificate): Secret {
  return new Secret(JSON.stringify({ host, directory, chain, key: key.reveal(), roots }));
}

/** Undefined if castle did not save it. */
export function parseSavedCertificate(saved: Secret): Certificate | undefined {
  const found = siteCertificateShape.safeParse(parseJson(saved.reveal())).data;
  return found === undefined ? undefined : { ...found, key: new Secret(found.key) };
}

/** When the certificate expires; undefined if it is invalid, or does not cover the given host. */
export function validUntil(
  { host, chain }: Pick<Certificate, "chain"> & Partial<Pick<Certificate, "host">>,
  now: Date,
): Date | undefined {
  const leaf = tryCall(() => new X509Certificate(chain));
  if (leaf === undefined) return undefined;
  const until = new Date(leaf.validTo);
  const fits = host === undefined || tryCall(() => leaf.checkHost(host)) !== undefined;
  return fits && now < until ? until : undefined;
}

/** Whether the certificate's chain ends at one of these roots. @param roots PEM */
export function isIssuedBy({ chain }: Pick<Certificate, "chain">, roots: string): boolean {
  const [links, authorities] = [certificatesIn(chain), certificatesIn(roots)];
  return links.some((link) =>
    authorities.some((root) => link.checkIssued(root) && link.verify(root.publicKey)),
  );
}

export interface TlsContent {
  readonly chain: string;
  readonly key: string;
  readonly annotations: Record<string, string>;
}

/** The PEM in a TLS Secret, with its annotations. The Secret of a certificate that was never issued may hold anything. */
export function parseTlsSecret(secret: ObjectOf<typeof Secrets> | undefined): TlsContent | undefined {
  if (secret === undefined) return undefined;
  const { "tls.crt": chain, "tls.key": key } = decodeSecret(secret);
  if (chain === undefined || key === undefined) return undefined;
  return { chain, key, annotations: secret.metadata.annotations };
}

export interface SiteHost {
  readonly name: string;
  readonly host: string;
}

/**
 * The certificate in the site's TLS Secret. Undefined if there is none, or if it is not from this issuer: in that case
 * the Secret already refers to the new ACME directory.
 * @param issuer the issuer's name; castle's former ACME controller did not record one
 */
export async function readClusterCertificate(
  api: Api,
  { name, host }: SiteHost,
  issuer: string,
  signal?: AbortSignal,
): Promise<Certificate | undefined> {
  const found = parseTlsSecret(await tryFind(api, Secrets, { ...locateSecret(name), signal }));
  const { [DIRECTORY_ANNOTATION]: directory, [ISSUER_ANNOTATION]: from = issuer } = found?.annotations ?? {};
  if (found === undefined || directory === undefined || from !== issuer) return undefined;
  return { host, directory, chain: found.chain, key: new Secret(found.key) };
}

/** The ACME directory of the site's certificate, if castle's former controller has ordered it. That recorded no issuer. */
export async function findFormerDirectory(
  api: Api,
  { name }: SiteHost,
  signal?: AbortSignal,
): Promise<string | undefined> {
  const secret = await tryFind(api, Secrets, { ...locateSecret(name), signal });
  const { annotations = {} } = parseTlsSecret(secret) ?? {};
  return ISSUER_ANNOTATION in annotations ? undefined : annotations[DIRECTORY_ANNOTATION];
}

/**
 * Lets cert-manager adopt the certificates that castle's former ACME controller ordered in this cluster. Otherwise it
 * would order all of them again.
 */
export async function adoptClusterCertificates(
  api: Api,
  sites: readonly SiteHost[],
  issuer: Pick<Issuer, "directory" | "name">,
  signal?: AbortSignal,
): Promise<void> {
  await Promise.all(
    sites.map(async (site) => {
      if ((await findFormerDirectory(api, site, signal)) !== issuer.directory) return;
      const path = `${objectPath(Secrets, locateSecret(site.name))}?fieldManager=castle`;
      const body = { metadata: { annotations: issuerAnnotations(issuer.name), labels: CERTIFICATE_LABELS } };
      await api.call(mergePatch(path, body, signal));
    }),
  );
}

/**
 * Creates a TLS Secret and its namespace. The Secret has cert-manager's format, so that cert-manager adopts it.
 * @returns false if it already exists, in which case it is not changed
 * @throws CastleError kubernetes/rejected, kubernetes/unreachable
 */
export async function createTlsSecret(
  api: Api,
  { namespace, name }: { readonly namespace: string; readonly name: string },
  {
    chain,
    key,
    issuer,
    directory,
  }: Pick<Certificate, "chain" | "key"> & { readonly issuer: string; readonly directory?: string },
  signal?: AbortSignal,
): Promise<boolean> {
  // Flux adds the rest of the namespace.
  await createObject(api, listPath(Namespaces), { kind: "Namespace", metadata: { name: namespace } }, signal);
  const secret = {
    kind: "Secret",
    metadata: {
      name,
      namespace,
      labels: {
        ...CERTIFICATE_LABELS,
        "app.kubernetes.io/component": "certificate",
        "app.kubernetes.io/managed-by": "castle",
      },
      annotations: {
        ...issuerAnnotations(issuer),
        ...(directory === undefined ? {} : { [DIRECTORY_ANNOTATION]: directory }),
      },
    },
    type: "kubernetes.io/tls",
    data: { "tls.crt": encodeBase64(chain), "tls.key": encodeBase64(key.reveal()) },
  };
  return createObject(api, listPath(Secrets, { namespace }), secret, signal);
}

function locateSecret(site: string) {
  return { namespace: siteNamespace(site), name: SITE_CERTIFICATE };
}

async function createObject(
  api: Api,
  path: string,
  object: { readonly kind: string; readonly metadata: { readonly name: string } },
  signal: AbortSignal | undefined,
): Promise<boolean> {
  const { status, body } = await api.call({
    method: "POST",
    path: `${path}?fieldManager=castle`,
    body: { apiVersion: "v1", ...object },
    signal,
  });
  if (status < 300) return true;
  if (status === 409) return false;
  const reason = z.object({ message: z.string() }).safeParse(body).data?.message ?? `status ${status}`;
  throw new CastleError("kubernetes/rejected", {
    message: `The Kubernetes API rejected ${object.kind} ${object.metadata.name}: ${reason}`,
    details: { object: `${object.kind} ${object.metadata.name}`, status },
  });
}

function encodeBase64(text: string): string {
  return Buffer.from(text).toString("base64");
}
