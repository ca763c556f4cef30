import { z } from "zod";
import type { Infer } from "../support/documents.ts";
import { parseAddress, addressPattern } from "./address.ts";
import { rootCertificates } from "./certificate.ts";
import { labelKeyPattern, labelValuePattern } from "./labels.ts";
import {
  label,
  labelPattern,
  list,
  section,
  sectionRequiring,
  text,
  webAddress,
  yesOrNo,
} from "./schema-parts.ts";

const acmeExpected = "letsencrypt, letsencrypt-staging or the https address of an ACME directory";

const providers = [
  "acmeDNS",
  "azureDNS",
  "cloudDNS",
  "cloudflare",
  "digitalocean",
  "rfc2136",
  "route53",
] as const;

export type DnsProvider = (typeof providers)[number];

const dnsSection = section({
  provider: z
    .enum(providers, { error: `a DNS provider: ${providers.join(", ")}` })
    .describe("The DNS provider; rfc2136 is any name server that accepts dynamic updates."),
  settings: z
    .record(z.string(), z.unknown(), { error: "a section with the provider's settings" })
    .describe(
      "The provider's settings as cert-manager documents them, without its password. Default: none, which is enough for cloudflare.",
    )
    .optional(),
  zones: list(
    text(new RegExp(`^(?=.{1,253}$)${label}(?:\\.${label})*$`), "the name of a zone, such as example.org"),
    "a list of zones, such as [example.org]",
  )
    .describe("The zones that it serves; other names use HTTP challenges. Default: all names.")
    .optional(),
});

const issuerKeys = {
  acme: z
    .union([z.literal("letsencrypt"), z.literal("letsencrypt-staging"), webAddress(acmeExpected, "https")], {
      error: acmeExpected,
    })
    .describe(
      "The certificate authority, by name or as the URL of its ACME directory. Lab default: the lab's own ACME server, which also stands in for Let's Encrypt.",
    ),
  email: text(/^[^\s@]+@[^\s@]+\.[^\s@]+$/, "an email address such as me@example.org").describe(
    "The contact address for a private authority. It is not sent to Let's Encrypt, which sends no mail. Default: none.",
  ),
  ca: rootCertificates.describe(
    "The root certificate of a private authority, such as step-ca, which signs the certificates of its ACME directory and of the sites. Default: public authorities.",
  ),
  eab: text(/^\S+$/, "the key ID issued by the certificate authority").describe(
    "The key ID of an external account binding, if the authority requires one. Its key is read once from CASTLE_EAB_KEY and saved in the secret store.",
  ),
  dns: dnsSection.describe(
    "Use DNS challenges, which are required for wildcards and for hosts that the authority cannot reach. The provider's password is read once from CASTLE_DNS_SECRET and saved in the secret store.",
  ),
};

const issuer = sectionRequiring(["acme"], issuerKeys);

const nameServerExpected = "a name server such as 1.1.1.1, 1.1.1.1:53 or https://1.1.1.1/dns-query";
const nameServersExpected = "a list of at most 8 name servers";
const nameServer = text(
  /^(?:[0-9.]+(?::[1-9][0-9]{0,4})?|https:\/\/[-\w.]+(?::[0-9]{1,5})?\/[-\w./~]{0,200})$/,
  nameServerExpected,
).refine(isNameServer, { error: nameServerExpected });

function isNameServer(server: string): boolean {
  if (server.startsWith("https://")) return URL.canParse(server);
  const [address = "", port = "53"] = server.split(":");
  return parseAddress(address) !== undefined && Number(port) <= 65_535;
}

const metadataKey = text(labelKeyPattern, "a name with an optional prefix, such as example.org/name");

const serviceSection = section({
  annotations: z
    .record(
      metadataKey,
      text(/^[\s\S]{0,4096}$/, "a string of at most 4096 characters; quote numbers and booleans"),
      { error: "a mapping from annotation names to strings" },
    )
    .describe("Annotations for your load balancer."),
  labels: z
    .record(metadataKey, text(labelValuePattern, "a label value; quote numbers and booleans"), {
      error: "a mapping from label names to strings",
    })
    .describe("Labels, for example those that an address pool or a BGP advertisement selects."),
  loadBalancerClass: metadataKey.describe(
    "The class of an external load balancer, such as io.cilium/bgp-control-plane.",
  ),
  externalTrafficPolicy: z
    .enum(["Cluster", "Local"], { error: "Cluster or Local" })
    .describe("Local preserves the visitor's address. Default: Local with MetalLB, otherwise Cluster."),
}).partial();

/** The user's settings for the Service of the ingress. */
export type IngressService = Infer<typeof serviceSection>;

export const ingressSection = section({
  address: text(addressPattern, "an IPv4 address such as 192.168.1.230").describe(
    "The address that the ingress requests from the load balancer. Default: the first of `loadBalancer.pool`.",
  ),
  service: serviceSection.describe("Settings for Traefik's Service."),
  tls: section({
    ...issuerKeys,
    issuers: z
      .record(text(labelPattern, "a name for the issuer, such as internal"), issuer, {
        error: "a mapping from an issuer's name to its settings",
      })
      .describe(
        "Additional ClusterIssuers for your own workloads, by name. Their secrets are read from CASTLE_EAB_KEY_NAME and CASTLE_DNS_SECRET_NAME.",
      ),
    recursiveNameservers: z
      .array(nameServer, { error: nameServersExpected })
      .max(8, { error: nameServersExpected })
      .describe(
        "The name servers at which cert-manager checks DNS challenges: ADDRESS, ADDRESS:PORT or a URL for DNS over HTTPS. An empty list selects the cluster's DNS. Default: https://1.1.1.1/dns-query on Proxmox if all DNS providers are public, otherwise the cluster's DNS.",
      ),
    recursiveNameserversOnly: yesOrNo.describe(
      "Do not query the zone's authoritative servers on port 53. Default: true, except with the cluster's DNS.",
    ),
    certManager: z
      .literal("external", { error: "external" })
      .describe("Use the cert-manager that you have installed yourself. Default: castle installs one."),
  })
    .partial()
    .describe("Certificates from an ACME authority, through cert-manager. Without it, sites use plain HTTP."),
  hosts: list(
    text(
      new RegExp(`^(?=.{1,253}$)(?!.*\\.[0-9]+$)(?:\\*|${label})(?:\\.${label})+$`),
      "a host name such as shop.example.org, or *.example.org",
    ),
    "a list of host names, such as [shop.example.org]",
  ).describe(
    "Hosts of your own HTTPRoutes: castle's Gateway gets a certificate for each. A wildcard needs tls.dns.",
  ),
}).partial();
