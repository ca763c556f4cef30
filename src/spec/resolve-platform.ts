import { mapValues } from "../support/map-values.ts";
import { Secret } from "../support/secret.ts";
import { formatAddress } from "./address.ts";
import type { Castle, IssuerSettings, Site } from "./castle.ts";
import { LAB_SITE } from "./defaults.ts";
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
  return {
    ...(disks?.encryption && {
      disks: { encryption: { key: disks.encryption.key, state: disks.encryption.state ?? false } },
    }),
    ...resolveLoadBalancer(spec, pool),
    ...(ingress && {
      ingress: {
        ...(ingress.address === undefined ? {} : { address: ingress.address }),
        ...(ingress.service === undefined ? {} : { service: ingress.service }),
        ...(ingress.tls === undefined ? {} : { tls: certificates(ingress.tls) }),
        ...(ingress.hosts === undefined ? {} : { hosts: ingress.hosts }),
      },
    }),
    ...(gitops && { gitops: resolveGitops(castle, gitops) }),
    secrets: secrets(spec.secrets),
    ...(backup && { backup: backups(backup) }),
    ...(monitoring && { monitoring: monitors(monitoring) }),
    sites: (spec.sites ?? (whole ? [{ name: LAB_SITE, host: `${LAB_SITE}.${castle}.lan` }] : [])).map(
      (site) => resolveSite(castle, site),
    ),
  };
}

function resolveLoadBalancer(
  { loadBalancer, ingress }: Spec,
  pool: Outline["pool"],
): Pick<Castle, "loadBalancer"> {
  const hasOnlyAddress = pool === undefined && ingress?.address !== undefined;
  const provider = loadBalancer?.provider ?? (hasOnlyAddress ? "external" : "metallb");
  if (pool === undefined && provider !== "external") return {};
  return {
    loadBalancer: {
      ...(provider === "metallb" ? {} : { provider }),
      ...(pool && { pool: `${formatAddress(pool.first)}-${formatAddress(pool.last)}` }),
    },
  };
}

function resolveGitops(
  castle: string,
  { repository, ca, branch, path, apps, components }: NonNullable<Spec["gitops"]>,
) {
  return {
    ...(repository === undefined ? {} : { repository }),
    ...(ca === undefined ? {} : { ca }),
    branch: branch ?? "main",
    path: path ?? `clusters/${castle}`,
    ...(apps === undefined ? {} : { apps }),
    ...(components === undefined ? {} : { components }),
  };
}

type Tls = NonNullable<NonNullable<Spec["ingress"]>["tls"]>;

function certificates({ issuers, certManager, recursiveNameservers, recursiveNameserversOnly, ...own }: Tls) {
  return {
    ...issuer(own),
    ...(issuers && { issuers: mapValues(issuers, (settings) => issuer(settings)) }),
    ...(certManager === undefined ? {} : { certManager }),
    ...(recursiveNameservers && {
      recursiveNameservers: recursiveNameservers.map((server) =>
        server.includes(":") ? server : `${server}:53`,
      ),
    }),
    ...(recursiveNameserversOnly === undefined ? {} : { recursiveNameserversOnly }),
  };
}

/** Only a lab may leave the authority out. */
function issuer({ acme, email, ca, eab, dns }: Omit<Tls, "certManager" | "issuers">): IssuerSettings {
  return {
    acme: acme ?? "letsencrypt",
    ...(email === undefined ? {} : { email }),
    ...(ca === undefined ? {} : { ca }),
    ...(eab === undefined ? {} : { eab }),
    ...(dns === undefined ? {} : { dns: { ...dns, settings: dns.settings ?? {} } }),
  };
}

function resolveSite(
  castle: string,
  { name, host, source, image, skipSubmodules }: NonNullable<Spec["sites"]>[number],
): Site {
  return {
    name,
    host,
    source: source ?? name,
    image: image ?? `registry.lan/${castle}/${name}`,
    ...(skipSubmodules === undefined ? {} : { skipSubmodules }),
  };
}

type Monitoring = NonNullable<Spec["monitoring"]>;

function monitors({ prometheus, grafana, metricsServer, webhook, receivers, heartbeat }: Monitoring) {
  return {
    prometheus: prometheus ?? false,
    grafana: grafana ?? false,
    ...(metricsServer === undefined ? {} : { metricsServer }),
    ...(webhook === undefined ? {} : { webhook }),
    ...(receivers && { receivers: resolveReceivers(receivers) }),
    ...(typeof heartbeat === "string" && { heartbeat: new Secret(heartbeat) }),
    ...(typeof heartbeat === "object" && {
      heartbeat: new Secret(heartbeat.url),
      heartbeatToken: new Secret(heartbeat.token),
    }),
  };
}

const hide = (text: string | undefined) => (text === undefined ? undefined : new Secret(text));

function resolveReceivers(receivers: NonNullable<Monitoring["receivers"]>): Receivers {
  const { discord, slack, telegram, pushover, email, pagerduty } = receivers;
  const ntfy = typeof receivers.ntfy === "string" ? { url: receivers.ntfy } : receivers.ntfy;
  return {
    ntfy: ntfy && { url: new Secret(ntfy.url), token: hide(ntfy.token) },
    discord: hide(discord),
    slack: hide(slack),
    telegram: telegram && { ...telegram, botToken: new Secret(telegram.botToken) },
    pushover: pushover && { token: new Secret(pushover.token), userKey: new Secret(pushover.userKey) },
    email: email && { ...email, password: hide(email.password) },
    pagerduty: hide(pagerduty),
  };
}

function backups({ volumes, ...settings }: NonNullable<Spec["backup"]>) {
  const { to, schedule, keep, keepDays, maxAgeHours, ping, metrics } = settings;
  return {
    ...(to === undefined ? {} : { to }),
    ...(schedule === undefined ? {} : { schedule }),
    ...(keep === undefined ? {} : { keep }),
    ...(keepDays === undefined ? {} : { keepDays }),
    ...(typeof ping === "string" && { ping: new Secret(ping) }),
    ...(typeof ping === "object" && { ping: new Secret(ping.url), pingToken: new Secret(ping.token) }),
    ...(metrics === true && { metrics }),
    ...(volumes === undefined ? {} : { volumes }),
    ...(volumes !== undefined && Object.keys(settings).length === 0 && { isSelectionOnly: true as const }),
    maxAgeHours: maxAgeHours ?? MAX_AGE_HOURS,
  };
}

function secrets(configured: Spec["secrets"]): NonNullable<Castle["secrets"]> {
  if (configured === undefined || configured === "file") return { kind: "file" };
  const { project, environment, url } = configured.infisical;
  return { kind: "infisical", project, environment, ...(url === undefined ? {} : { url }) };
}
