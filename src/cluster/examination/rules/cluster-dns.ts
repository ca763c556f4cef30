import { CLUSTER_DNS_SERVICE, findClusterDns, findWrongAnswers } from "../cluster-dns.ts";
import type { DoctorInput, Rule, FindingBody } from "../rule.ts";
import { endpointsOf } from "../../../manifests/read/objects/endpoints.ts";
import type { ServiceObject } from "../../../manifests/read/objects/services.ts";
import { kubectlCommand } from "../../../manifests/read/remedy.ts";

export const clusterDns: Rule = {
  id: "cluster-dns",
  title: "Cluster DNS has no ready pod or returns wrong results",
  requiredKinds: ["Service", "EndpointSlice", "Deployment"],
  diagnose: (input) => {
    const service = input.at === undefined ? undefined : findClusterDns(input.manifests);
    if (service === undefined) return [];
    return endpointsOf(service, input.manifests).some(({ ready }) => ready)
      ? wrongAnswerFindings(input, service)
      : [notReadyFinding(input, service)];
  },
};

function notReadyFinding(input: DoctorInput, service: ServiceObject): FindingBody {
  const endpoints = endpointsOf(service, input.manifests);
  return {
    severity: "critical",
    object: CLUSTER_DNS_SERVICE,
    explainedBy: [CLUSTER_DNS_SERVICE],
    message: "pods cannot resolve names: no CoreDNS pod is ready",
    evidence: [
      describeService(service),
      endpoints.length === 0
        ? "its EndpointSlices list no pod"
        : `not ready: ${endpoints.map(({ pod, node }) => `${pod} on ${node ?? "no node"}`).join(", ")}`,
    ],
    fix: "make sure that at least one CoreDNS pod is running",
    command:
      endpoints.length === 0
        ? kubectlCommand(input, "-n kube-system scale deployment coredns --replicas=2")
        : kubectlCommand(input, "-n kube-system logs deployment/coredns"),
    symptoms: ["Deployment kube-system/coredns", "CoreDNS"],
  };
}

/** Diagnoses pods that are ready but return incorrect results. */
function wrongAnswerFindings(input: DoctorInput, service: ServiceObject): readonly FindingBody[] {
  const answers = findWrongAnswers(input.manifests, input.examination?.nameServers ?? []);
  if (answers.length === 0) return [];
  return [
    {
      severity: "critical",
      object: CLUSTER_DNS_SERVICE,
      message: "names do not resolve correctly in pods",
      evidence: [describeService(service), ...answers.map(({ server, message }) => `${server}: ${message}`)],
      fix: "correct the Corefile, or repair the CoreDNS pod that does not respond",
      command: kubectlCommand(input, "-n kube-system get configmap coredns -o yaml"),
      symptoms: ["Deployment kube-system/coredns", "CoreDNS"],
    },
  ];
}

function describeService({ clusterIP }: ServiceObject): string {
  return `${CLUSTER_DNS_SERVICE}: cluster IP ${clusterIP}, used by every pod`;
}
