import { describeWrongTarget } from "../rules/site-name.ts";
import { CLUSTER_DNS_SERVICE, findClusterDns, listReadyDnsPods, findWrongAnswers } from "../cluster-dns.ts";
import type { Examination } from "../examination.ts";
import { critical, suggest } from "../advice.ts";
import { type FindingBody, onCluster, type Rule } from "../rule.ts";

const FIX = suggest("castle doctor");

export const dns: Rule = {
  id: "dns",
  title: "Site hosts resolve to the ingress, and cluster DNS responds",
  diagnose: onCluster((examination) => {
    const { castle, lan, objects, nameServers } = examination;
    const outside = lan.unreachable === undefined ? lan.names : [];
    const findings = [
      ...outside.flatMap((name): FindingBody[] => {
        const wrong = name.failed === undefined ? describeWrongTarget(castle, name) : undefined;
        return wrong === undefined ? [] : [critical(name.host, wrong, FIX)];
      }),
      ...checkClusterDns(examination),
    ];
    if (findings.length > 0) return findings;
    if (objects.unreachable !== undefined) return { unknown: objects.unreachable };
    if (lan.unreachable !== undefined) return { unknown: lan.unreachable };
    const unreachedServer = nameServers.find(({ unreached }) => unreached !== undefined);
    if (unreachedServer !== undefined)
      return { unknown: `${unreachedServer.server}: ${unreachedServer.unreached}` };
    const mute = lan.names.find(({ failed }) => failed !== undefined);
    return mute === undefined ? [] : { unknown: `name server ${mute.server}: ${mute.failed}` };
  }),
};

/** The objects' state and, if they are healthy, the name servers' own responses. */
function checkClusterDns({ castle, objects, nameServers }: Examination): readonly FindingBody[] {
  if (objects.unreachable !== undefined || objects.unread.has("EndpointSlice")) return [];
  // The user's own name server may have another Service.
  if (findClusterDns(objects.objects) === undefined)
    return castle.network.coreDns ? [critical(CLUSTER_DNS_SERVICE, "it does not exist", FIX)] : [];
  if (listReadyDnsPods(objects.objects).length === 0) {
    return [critical(CLUSTER_DNS_SERVICE, "no CoreDNS pod is ready, so pods cannot resolve names", FIX)];
  }
  return findWrongAnswers(objects.objects, nameServers).map(({ server, message }) =>
    critical(server, message, FIX),
  );
}
