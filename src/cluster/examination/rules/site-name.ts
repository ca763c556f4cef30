import { ingressAddress } from "../../../manifests/platform/pool.ts";
import { parseAddress, parseCidr } from "../../../spec/address.ts";
import { hasPublicAuthority, isProvedByDns } from "../../../spec/authority.ts";
import type { Castle } from "../../../spec/castle.ts";
import { hasLabServices } from "../../../spec/lab.ts";
import type { Rule, FindingBody } from "../rule.ts";
import type { NameAnswer } from "../examination.ts";

export const siteName: Rule = {
  id: "site-name",
  title: "A site's host does not resolve to the ingress",
  unknown: ({ lan, castle }) => {
    if (lan.unreachable !== undefined) return lan.unreachable;
    const failedQuery = lan.names.find(({ failed }) => failed !== undefined);
    return failedQuery === undefined || (castle.sites ?? []).length === 0
      ? undefined
      : `name server ${failedQuery.server}: ${failedQuery.failed}`;
  },
  diagnose: ({ examination }) => {
    if (examination === undefined || examination.lan.unreachable !== undefined) return [];
    const { castle, lan } = examination;
    return lan.names.flatMap((name): FindingBody | [] => {
      const wrong = describeWrongTarget(castle, name);
      if (wrong === undefined) return [];
      const ingress = ingressAddress(castle) ?? "";
      const outside =
        hasPublicAuthority(castle) && !isProvedByDns(castle, name.host)
          ? " in your own network; in public DNS, the certificate authority needs your router's public address"
          : "";
      return {
        severity: "critical",
        object: name.host,
        message: wrong,
        evidence: [
          `name server ${name.server}: ${name.host} ${name.addresses.length === 0 ? "does not resolve" : `is ${name.addresses.join(", ")}`}`,
          `the ingress is at ${ingress}`,
        ],
        fix: `add an A record: ${name.host} → ${ingress}${outside}`,
        command: hasLabServices(castle) ? "castle up" : `at your name server: ${name.host}. A ${ingress}`,
      };
    });
  },
};

/** An address outside the cluster's network may be a router that forwards to the ingress. */
export function describeWrongTarget(castle: Castle, { host, addresses }: NameAnswer): string | undefined {
  const ingress = ingressAddress(castle);
  if (ingress === undefined || addresses.includes(ingress)) return undefined;
  if (addresses.length === 0) return `${host} does not resolve on the cluster's network`;
  const network = parseCidr(castle.network.cidr);
  const inside = addresses.filter((text) => {
    const address = parseAddress(text) ?? -1;
    return network !== undefined && network.base <= address && address <= network.last;
  });
  return inside.length === 0
    ? undefined
    : `it resolves to ${inside.join(", ")}, but the ingress is at ${ingress}`;
}
