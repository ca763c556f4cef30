import { mapValues } from "es-toolkit";
import { Secret } from "../support/secret.ts";
import { formatRange } from "./address.ts";
import type { Castle, IssuerSettings, Site } from "./castle.ts";
import { omitUndefined } from "./config-tree.ts";
import { ALL_CLAIMS, LAB_SITE } from "./defaults.ts";
import type { Outline } from "./outline.ts";
import type { Receivers } from "./receivers.ts";
import type { Spec } from "./schema.ts";

type Platform = Pick<
  Castle,
  "backup" | "disks" | "loadBalancer" | "ingress" | "gitops" | "secrets" | "monitoring" | "sites"
>;

/** One day, plus two hours of slack for a daily backup. */
const MAX_AGE_HOURS = 26;

/**
 * Resolves the platform settings. In a lab, `gitops` also adds a pool, an ingress with certificates, and an example
 * site.
 */
export function resolvePlatform(spec: Spec, { kind, pool }: Outline): Platform {
  const { backup, castle, disks, gitops, monitoring } = spec;
  const whole = kind === "lab" && gitops !== undefined;
  const ingress: Spec["ingress"] = spec.ingress ?? (whole ? { tls: {} } : undefined);
  const sites = spec.sites ?? (whole ? [{ name: LAB_SITE, host: `${LAB_SITE}.${castle}.lan` }] : []);
  return omitUndefined({
    disks: disks?.encryption && {
      encryption: { key: disks.encryption.key, state: disks.encryption.state ?? false },
    },
    loadBalancer: resolveLoadBalancer(spec, pool),
    ingress: ingress && omitUndefined({ ...ingress, tls: ingress.tls && certificates(ingress.tls) }),
    gitops: gitops && resolveGitops(castle, gitops),
    secrets: secrets(spec.secrets),
    backup: resolveBackup(backup),
    monitoring: monitoring && monitors(monitoring),
    sites: sites.map((site) => resolveSite(castle, site)),
  });
}

function resolveLoadBalancer({ loadBalancer, ingress }: Spec, pool: Outline["pool"]): Castle["loadBalancer"] {
  const hasOnlyAddress = pool === undefined && ingress?.address !== undefined;
  const provider = loadBalancer?.provider ?? (hasOnlyAddress ? "external" : "metallb");
  if (pool === undefined && provider !== "external") return undefined;
  return {
    ...(provider === "metallb" ? {} : { provider }),
    ...(pool && { pool: formatRange(pool) }),
  };
}

function resolveGitops(castle: string, gitops: NonNullable<Spec["gitops"]>) {
  const { repository, ca, branch = "main", path = `clusters/${castle}`, apps, components } = gitops;
  return omitUndefined({ repository, ca, branch, path, apps, components });
}

type Tls = NonNullable<NonNullable<Spec["ingress"]>["tls"]>;

function certificates({ issuers, certManager, recursiveNameservers, recursiveNameserversOnly, ...own }: Tls) {
  return omitUndefined({
    ...issuer(own),
    issuers: issuers && mapValues(issuers, issuer),
    certManager,
    recursiveNameservers: recursiveNameservers?.map((one) => (one.includes(":") ? one : `${one}:53`)),
    recursiveNameserversOnly,
  });
}

/** Only a lab may leave the authority out. */
function issuer({ acme = "letsencrypt", email, ca, eab, dns }: Tls): IssuerSettings {
  return omitUndefined({ acme, email, ca, eab, dns: dns && { ...dns, settings: dns.settings ?? {} } });
}

function resolveSite(castle: string, site: NonNullable<Spec["sites"]>[number]): Site {
  const { name, host, source = name, image = `registry.lan/${castle}/${name}`, skipSubmodules } = site;
  return omitUndefined({ name, host, source, image, skipSubmodules });
}

type Monitoring = NonNullable<Spec["monitoring"]>;

function monitors({ prometheus, grafana, metricsServer, webhook, receivers, heartbeat }: Monitoring) {
  const monitor = resolveEndpoint(heartbeat);
  return omitUndefined({
    prometheus: prometheus ?? false,
    grafana: grafana ?? false,
    metricsServer,
    webhook,
    receivers: receivers && resolveReceivers(receivers),
    heartbeat: monitor?.url,
    heartbeatToken: monitor?.token,
  });
}

const hide = (text: string | undefined) => (text === undefined ? undefined : new Secret(text));

/** A URL, alone or with a token. */
function resolveEndpoint(written: NonNullable<Monitoring["receivers"]>["ntfy"]): Receivers["ntfy"] {
  const endpoint = typeof written === "string" ? { url: written } : written;
  return endpoint && { url: new Secret(endpoint.url), token: hide(endpoint.token) };
}

function resolveReceivers(receivers: NonNullable<Monitoring["receivers"]>): Receivers {
  const { ntfy, discord, slack, webhook, telegram, pushover, email, pagerduty } = receivers;
  return {
    ntfy: resolveEndpoint(ntfy),
    discord: hide(discord),
    slack: hide(slack),
    webhook: resolveEndpoint(webhook),
    telegram: telegram && { ...telegram, botToken: new Secret(telegram.botToken) },
    pushover: pushover && { token: new Secret(pushover.token), userKey: new Secret(pushover.userKey) },
    email: email && { ...email, password: hide(email.password) },
    pagerduty: hide(pagerduty),
  };
}

export function resolveBackup(section: Spec["backup"] = {}): Castle["backup"] {
  if (section === "off" || section === false) return { ...resolveBackup(), isOff: true };
  const { maxAgeHours = MAX_AGE_HOURS, ping, metrics, volumes, ...stated } = section;
  const monitor = resolveEndpoint(ping);
  // `castle init` writes tiers into every file, so they do not show that the owner wants backups.
  const hasTiers = (section.keepDaily ?? section.keepWeekly ?? section.keepMonthly) !== undefined;
  return omitUndefined({
    ...stated,
    ping: monitor?.url,
    pingToken: monitor?.token,
    ...(metrics === true && { metrics }),
    volumes: omitUndefined({ include: volumes?.include ?? [ALL_CLAIMS], exclude: volumes?.exclude }),
    ...(Object.keys(section).every((key) => key === "volumes" || (hasTiers && key.startsWith("keep"))) && {
      isSelectionOnly: true,
    }),
    maxAgeHours,
  });
}

function secrets(configured: Spec["secrets"]): NonNullable<Castle["secrets"]> {
  if (configured === undefined || configured === "file") return { kind: "file" };
  return omitUndefined({ kind: "infisical", ...configured.infisical });
}
