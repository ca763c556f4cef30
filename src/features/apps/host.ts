import { CastleError } from "../../support/errors/castle-error.ts";
import { siteIssuer } from "../../manifests/platform/issuers.ts";
import { ingressAddress } from "../../manifests/platform/pool.ts";
import type { Castle } from "../../spec/castle.ts";
import { hasLabServices } from "../../spec/lab.ts";
import { label } from "../../spec/schema-parts.ts";

const HOST = new RegExp(String.raw`^(?=.{1,253}$)(?!.*\.\d+$)${label}(?:\.${label})+$`);

/** @throws CastleError command/usage, app/not-enabled */
export function selectHost(castle: Castle, name: string, given: string | undefined): string {
  if (castle.ingress === undefined || ingressAddress(castle) === undefined) {
    throw new CastleError("app/not-enabled", {
      message: `Cluster ${castle.name} has no ingress with an address, so it cannot serve ${name}`,
      hint: "add ingress with ingress.address or loadBalancer.pool to castle.yaml, then: castle up",
    });
  }
  const wildcard = hasLabServices(castle)
    ? `*.${castle.name}.lan`
    : castle.ingress.hosts?.find((host) => host.startsWith("*."));
  const host = given?.toLowerCase() ?? wildcard?.replace("*", name);
  if (host !== undefined && HOST.test(host)) return host;
  throw new CastleError("command/usage", {
    message:
      given === undefined
        ? `${name} needs a host, and ingress.hosts has no wildcard`
        : "--host is not a valid host name",
    hint: `run the command with a host such as --host ${name}.example.org`,
  });
}

/** Whether a certificate for these names is valid for the host. */
export function coversHost(names: readonly string[], host: string): boolean {
  return names.includes(host) || names.includes(host.replace(/^[^.]+/, "*"));
}

/** Undefined if the host needs no certificate of its own: Traefik serves those of the Gateway for Ingresses too. */
export function selectIssuer(castle: Castle, host: string): string | undefined {
  return coversHost(castle.ingress?.hosts ?? [], host) ? undefined : siteIssuer(castle, undefined)?.name;
}

/** Whether cert-manager has to reach the host at its public address; see checkAtIngress. */
export function needsHairpin(castle: Castle, host: string): boolean {
  const dns = castle.ingress?.tls?.dns;
  const isProvedByDns =
    dns !== undefined && (dns.zones?.some((zone) => `.${host}`.endsWith(`.${zone}`)) ?? true);
  return !hasLabServices(castle) && selectIssuer(castle, host) !== undefined && !isProvedByDns;
}
