import type { Castle, DnsSettings, IssuerSettings } from "../../spec/castle.ts";
import { CHALLENGE_PRIORITY, plain } from "./entry-points.ts";
import { labels } from "./labels.ts";
import type { Manifest } from "./manifest.ts";
import type { PlatformContext } from "./platform-context.ts";

export const CERT_MANAGER = "cert-manager";
export const ISSUER_KIND = "ClusterIssuer";

/** An account at a CA, with the name by which workloads refer to it. */
export interface Issuer extends Omit<IssuerSettings, "acme"> {
  readonly name: string;
  /** Address of the ACME directory. */
  readonly directory: string;
}

const DIRECTORIES: Readonly<Record<string, string>> = {
  letsencrypt: "https://acme-v02.api.letsencrypt.org/directory",
  "letsencrypt-staging": "https://acme-staging-v02.api.letsencrypt.org/directory",
};

type Authority = PlatformContext["acme"];

/** The issuer for the cluster's sites. It is named after its CA, so changing the CA creates a new issuer. */
export function siteIssuer({ ingress }: Pick<Castle, "ingress">, authority: Authority): Issuer | undefined {
  const tls = ingress?.tls;
  return tls === undefined ? undefined : issuer(authorityName(tls.acme), tls, authority);
}

/** The sites' issuer, followed by any additional ones. */
export function listIssuers(castle: Pick<Castle, "ingress">, authority: Authority): readonly Issuer[] {
  const own = siteIssuer(castle, authority);
  const others = Object.entries(castle.ingress?.tls?.issuers ?? {});
  return [
    ...(own === undefined ? [] : [own]),
    ...others.map(([name, settings]) => issuer(name, settings, authority)),
  ];
}

/** letsencrypt, letsencrypt-staging, or the directory's host, such as ca.lan. */
export function authorityName(acme: string): string {
  return acme in DIRECTORIES ? acme : new URL(acme).hostname;
}

/** @param authority a lab's own, which stands in for the public ones */
function issuer(name: string, { acme, ca, email, eab, dns }: IssuerSettings, authority: Authority): Issuer {
  const known = DIRECTORIES[acme];
  const standIn = known === undefined ? undefined : authority;
  const directory = standIn?.directory ?? known ?? acme;
  const roots = standIn === undefined ? ca : standIn.caBundle;
  return {
    name,
    directory,
    // Let's Encrypt does not store email addresses, and rejects some, such as me@example.org. The lab's stand-in gets
    // none either, because it would reject removing one.
    ...(email === undefined || /^https:\/\/[^/]*\.letsencrypt\.org[/:]/.test(known ?? acme) ? {} : { email }),
    ...(roots === undefined ? {} : { ca: roots }),
    ...(eab === undefined ? {} : { eab }),
    ...(dns === undefined ? {} : { dns: replaceProvider(dns, standIn?.nameServer) }),
  };
}

function replaceProvider(dns: DnsSettings, nameserver: string | undefined): DnsSettings {
  return nameserver === undefined ? dns : { ...dns, provider: "rfc2136", settings: { nameserver } };
}

/**
 * cert-manager's own label on Secrets with certificates. If it has to add that itself, it may miss the Secret for a
 * moment, and order another certificate.
 */
export const CERTIFICATE_LABELS: Readonly<Record<string, string>> = {
  "controller.cert-manager.io/fao": "true",
};

/** The annotations that identify the issuer of a Secret's certificate. cert-manager reissues it if they do not match. */
export function issuerAnnotations(issuer: string): Readonly<Record<string, string>> {
  return {
    "cert-manager.io/issuer-group": "cert-manager.io",
    "cert-manager.io/issuer-kind": ISSUER_KIND,
    [ISSUER_ANNOTATION]: issuer,
  };
}
export const ISSUER_ANNOTATION = "cert-manager.io/issuer-name";

/** Secrets for issuers in cert-manager's namespace, with the value under the key `secret`. */
export function issuerSecretName(issuer: string, purpose: "dns" | "eab"): string {
  return `${issuer}-${purpose}`;
}
export const ISSUER_SECRET_KEY = "secret";

export function clusterIssuer({ name, directory, email, ca, eab, dns }: Issuer): Manifest {
  return {
    apiVersion: "cert-manager.io/v1",
    kind: ISSUER_KIND,
    metadata: { name, labels: labels(CERT_MANAGER, name) },
    spec: {
      acme: {
        server: directory,
        ...(email === undefined ? {} : { email }),
        ...(ca === undefined ? {} : { caBundle: Buffer.from(ca).toString("base64") }),
        ...(eab === undefined
          ? {}
          : { externalAccountBinding: { keyID: eab, keySecretRef: secretReference(name, "eab") } }),
        privateKeySecretRef: { name: `${name}-account` },
        solvers: [
          ...(dns === undefined ? [] : [dnsSolver(name, dns)]),
          // A solver with zones matches only those zones; one without matches every name.
          ...(dns === undefined || dns.zones !== undefined ? [httpSolver] : []),
        ],
      },
    },
  };
}

const httpSolver = {
  http01: {
    ingress: {
      ingressClassName: "traefik",
      ingressTemplate: {
        metadata: {
          annotations: {
            "traefik.ingress.kubernetes.io/router.entrypoints": plain.name,
            // Above the redirect to HTTPS.
            "traefik.ingress.kubernetes.io/router.priority": String(CHALLENGE_PRIORITY),
          },
        },
      },
    },
  },
};

/** For each provider, the cert-manager field that references the Secret with its password. */
const DNS_SECRETS: Readonly<Record<DnsSettings["provider"], string>> = {
  acmeDNS: "accountSecretRef",
  azureDNS: "clientSecretSecretRef",
  cloudDNS: "serviceAccountSecretRef",
  cloudflare: "apiTokenSecretRef",
  digitalocean: "tokenSecretRef",
  rfc2136: "tsigSecretSecretRef",
  route53: "secretAccessKeySecretRef",
};

function dnsSolver(issuer: string, { provider, settings, zones }: DnsSettings): object {
  const secret = needsPassword({ provider, settings })
    ? { [DNS_SECRETS[provider]]: secretReference(issuer, "dns") }
    : {};
  return {
    dns01: { [provider]: { ...settings, ...secret } },
    ...(zones === undefined ? {} : { selector: { dnsZones: zones } }),
  };
}

/** A self-hosted name server may accept updates without a key. */
export function needsPassword({ provider, settings }: Pick<DnsSettings, "provider" | "settings">): boolean {
  return provider !== "rfc2136" || settings["tsigKeyName"] !== undefined;
}

function secretReference(issuer: string, purpose: "dns" | "eab") {
  return { name: issuerSecretName(issuer, purpose), key: ISSUER_SECRET_KEY };
}
