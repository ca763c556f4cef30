import type { Check } from "../check.ts";
import { describeWrongTarget } from "../rules/site-name.ts";
import { CLUSTER_DNS_SERVICE, findClusterDns, listReadyDnsPods, findWrongAnswers } from "../cluster-dns.ts";
import type { Examination } from "../examination.ts";
import { criticalFinding, type Finding } from "../../../manifests/read/finding.ts";

const FIX = "castle doctor";

export const dns: Check = {
  id: "dns",
  title: "Site hosts resolve to the ingress, and cluster DNS responds",
  judge: (examination) => {
    const { castle, lan, objects, nameServers } = examination;
    const outside = lan.unreachable === undefined ? lan.names : [];
    const findings = [
      ...outside.flatMap((name): Finding[] => {
        const wrong = name.failed === undefined ? describeWrongTarget(castle, name) : undefined;
        return wrong === undefined ? [] : [criticalFinding(name.host, wrong, FIX)];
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
  },
};

/** The objects' state and, if they are healthy, the name servers' own responses. */
function checkClusterDns({ castle, objects, nameServers }: Examination): readonly Finding[] {
  if (objects.unreachable !== undefined || objects.unread.has("EndpointSlice")) return [];
  // The user's own name server may have another Service.
  if (findClusterDns(objects.objects) === undefined)
    return castle.network.coreDns ? [criticalFinding(CLUSTER_DNS_SERVICE, "it does not exist", FIX)] : [];
  if (listReadyDnsPods(objects.objects).length === 0) {
    return [
      criticalFinding(CLUSTER_DNS_SERVICE, "no CoreDNS pod is ready, so pods cannot resolve names", FIX),
    ];
  }
  return findWrongAnswers(objects.objects, nameServers).map(({ server, message }) =>
    criticalFinding(server, message, FIX),
  );
}
