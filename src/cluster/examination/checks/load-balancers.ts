import { TRAEFIK_NAMESPACE, TRAEFIK_SERVICE } from "../../../manifests/platform/traefik.ts";
import type { ExposedPort } from "../examination.ts";
import { services } from "../../../manifests/read/objects/services.ts";
import { objectName } from "../../../manifests/read/objects/manifest.ts";
import { markApplication } from "./application-name.ts";
import { critical, suggest } from "../advice.ts";
import { type FindingBody, onCluster, type Rule } from "../rule.ts";

export const NO_ADDRESS = "it has no address";
const FIX = suggest("castle doctor");
const INGRESS = `Service ${TRAEFIK_NAMESPACE}/${TRAEFIK_SERVICE}`;

/** Follows a request hop by hop, and stops at the first failure. */
export const loadBalancers: Rule = {
  id: "load-balancers",
  title: "Every load balancer address responds to ARP, TCP, TLS and HTTP",
  diagnose: onCluster(({ castle, lan, objects }) => {
    if (lan.unreachable !== undefined) return { unknown: lan.unreachable };
    const { holders, exposedPorts } = lan;
    const pending = objects.unreachable === undefined ? services(objects.objects) : [];
    const mark = (finding: FindingBody, service = finding.object) =>
      service === INGRESS ? finding : markApplication(finding, objects, service);
    const findings = [
      ...pending
        .filter(({ type, addresses }) => type === "LoadBalancer" && addresses.length === 0)
        .map(({ manifest }) => mark(critical(objectName(manifest), NO_ADDRESS, FIX))),
      ...exposedPorts.flatMap((port) => {
        const answers = holders?.get(port.address)?.length ?? 1;
        // No machine answers ARP for an address that is routed, as with BGP.
        const machines = answers === 0 && castle.loadBalancer?.provider === "external" ? 1 : answers;
        const isFirst = port === exposedPorts.find(({ address }) => address === port.address);
        const answer = machines === 0 ? "no machine responds" : `${machines} machines respond`;
        return [
          ...(isFirst && machines !== 1 ? [critical(port.address, `${answer} to ARP for it`, FIX)] : []),
          ...(machines === 0 ? [] : checkPort(port)),
        ].map((finding) => mark(finding, `Service ${port.service}`));
      }),
    ];
    if (findings.length > 0) return findings;
    const unknown = objects.unreachable ?? lan.late;
    return unknown === undefined ? [] : { unknown };
  }),
};

function checkPort({ address, port, service, refused, pages }: ExposedPort): readonly FindingBody[] {
  if (refused !== undefined)
    return [critical(`${address}:${port}`, `Service ${service} does not respond: ${refused}`, FIX)];
  return pages.flatMap(({ host, status, failed }) => {
    const object = `https://${host}/`;
    if (failed !== undefined) return [critical(object, failed, FIX)];
    return status === undefined || status >= 400
      ? [critical(object, `it returns ${status ?? "no status"}`, FIX)]
      : [];
  });
}
