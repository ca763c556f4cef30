import { hasLabels } from "../../../clients/kubernetes/model/meta.ts";
import { Pods } from "../../../clients/kubernetes/model/pod.ts";
import { isNetworkAgent } from "../../../clients/kubernetes/network-agents.ts";
import type { CastleNode } from "../../../spec/castle.ts";
import type { DoctorInput, Rule, FindingBody } from "../rule.ts";
import type { ExposedPort, Examination } from "../examination.ts";
import { parseObject } from "../../../manifests/read/objects/live-objects.ts";
import { type Hop, traceHops } from "../open-ports.ts";
import { type Manifest, objectName } from "../../../manifests/read/objects/manifest.ts";
import { type ServiceObject, services } from "../../../manifests/read/objects/services.ts";
import { describeMac, findHolders } from "../address-holders.ts";
import { kubectlCommand } from "../../../manifests/read/remedy.ts";

/** Both ends are healthy: a node takes the connection, the pods listen, and the node does not forward to them. */
export const serviceRules: Rule = {
  id: "service-rules",
  title: "A node does not forward load balancer connections to healthy pods",
  requiredKinds: ["Service", "EndpointSlice", "Pod"],
  byArp: true,
  diagnose: (input) => {
    const { examination } = input;
    if (examination === undefined || examination.lan.unreachable !== undefined) return [];
    const { exposedPorts } = examination.lan;
    return services(input.manifests).flatMap((service) => {
      const unreachable = exposedPorts.filter(
        (door) => door.refused !== undefined && objectName(service.manifest) === `Service ${door.service}`,
      );
      return diagnoseService(input, examination, service, unreachable);
    });
  },
};

function isListening({ target, open }: Hop): boolean {
  return target !== undefined && open?.includes(target) === true;
}

/** The one node that answers ARP for the load balancer's address. */
function findAnnouncingNode(
  input: DoctorInput,
  { castle }: Examination,
  { address }: ExposedPort,
): CastleNode | undefined {
  const [holder, ...others] = findHolders(input, address) ?? [];
  return others.length === 0 ? castle.nodes.find(({ mac }) => mac === holder) : undefined;
}

/** Follows the first unreachable port that is known to have listening pods. */
function diagnoseService(
  input: DoctorInput,
  examination: Examination,
  service: ServiceObject,
  unreachable: readonly ExposedPort[],
): FindingBody | [] {
  const workingPath = unreachable
    .map((door) => {
      const port = service.ports.find((one) => one.port === door.port);
      return { door, hops: traceHops(examination, input.manifests, service, port) };
    })
    .find(({ hops }) => hops.length > 0 && hops.every(isListening));
  const announcingNode = workingPath && findAnnouncingNode(input, examination, workingPath.door);
  if (workingPath === undefined || announcingNode === undefined) return [];
  const { address, port: outside } = workingPath.door;
  const { kubeProxy } = examination.castle.network;
  const proxy = findProxy(input, announcingNode, kubeProxy);
  const program = kubeProxy ? "kube-proxy" : "CNI agent";
  return {
    severity: "critical",
    object: objectName(service.manifest),
    message: `${announcingNode.name} does not forward connections for ${address}:${outside}, although the pods are listening`,
    evidence: [
      `ARP: who has ${address}? ${describeMac(examination, announcingNode.mac)}`,
      ...unreachable.map(({ port, refused }) => `${address}:${port}: ${refused}`),
      ...workingPath.hops.map(
        ({ endpoint: { pod, node, ports } }) =>
          `Pod ${pod} on ${node ?? "no node"} listens on ${[...ports.values()].join(", ")}`,
      ),
      proxy === undefined
        ? `no ${program} is running on ${announcingNode.name}`
        : `${objectName(proxy)} manages that node's forwarding rules`,
    ],
    fix: `restart the ${program} on ${announcingNode.name} to rebuild its rules`,
    command:
      proxy === undefined
        ? kubectlCommand(input, kubeProxy ? "-n kube-system get daemonset kube-proxy" : "get daemonsets -A")
        : kubectlCommand(input, `-n ${proxy.namespace} delete pod ${proxy.name}`),
    symptoms: unreachable.map(({ port }) => `${address}:${port}`),
  };
}

/** The pod that writes a node's rules for Services. */
function findProxy({ manifests }: DoctorInput, node: CastleNode, kubeProxy: boolean): Manifest | undefined {
  return manifests.find((manifest) => {
    const spec = parseObject(manifest, Pods)?.spec;
    if (spec?.nodeName !== node.name) return false;
    return kubeProxy ? hasLabels(manifest.labels, { "k8s-app": "kube-proxy" }) : isNetworkAgent(spec);
  });
}
