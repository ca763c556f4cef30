import { CLUSTER_DNS_SERVICE } from "../cluster-dns.ts";
import type { FindingBody, Rule, DoctorInput } from "../rule.ts";
import type { ClusterExamination } from "../examination.ts";
import { clusterState } from "../examine/cluster.ts";
import type { RuleFinding } from "../../../manifests/read/finding.ts";
import {
  describeReadiness,
  INSTALL_NETWORK,
  lacksNetwork,
  listAgents,
  listUnconnectedNodes,
  type NetworkChoice,
  POD_NETWORK,
  type SystemWorkload,
} from "../pod-network.ts";
import { kubectlCommand } from "../../../manifests/read/remedy.ts";
import { objectName } from "../../../manifests/read/objects/manifest.ts";

/** Without a castle.yaml, the CNI is inferred from the running workloads. */
const ANY_NETWORK: NetworkChoice = { cni: "none", kubeProxy: true };

export const podNetwork: Rule = {
  id: "pod-network",
  title: "No CNI assigns addresses to pods",
  requiredKinds: ["Node", "DaemonSet"],
  diagnose: (input) => {
    const { at, castle, examination, manifests: objects } = input;
    if (at === undefined) return [];
    const cluster = examination?.cluster ?? clusterState({ version: "", objects, unread: new Map() });
    if (cluster.unreachable !== undefined) return [];
    const network = castle?.network ?? ANY_NETWORK;
    if (lacksNetwork(network, cluster)) return [diagnoseAgent(input, cluster, undefined)];
    // Without a running kubelet, the network is not the cause.
    if (!cluster.nodes.some(({ ready }) => ready) && listUnconnectedNodes(cluster).length === 0) return [];
    return listAgents(network, cluster)
      .filter(({ ready }) => ready === 0)
      .map((agent) => diagnoseAgent(input, cluster, agent));
  },
};

/** Without a pod network, most other findings are its consequences. */
export function putNetworkFirst(diagnoses: readonly RuleFinding[]): readonly RuleFinding[] {
  return diagnoses.toSorted((one, other) => Number(stopsNetwork(other)) - Number(stopsNetwork(one)));
}

/** Matches on symptoms, because an agent's crash or missing image replaces the network's diagnosis. */
function stopsNetwork({ symptoms = [] }: RuleFinding): boolean {
  return symptoms.includes(CLUSTER_DNS_SERVICE);
}

function diagnoseAgent(
  input: DoctorInput,
  cluster: ClusterExamination,
  agent: SystemWorkload | undefined,
): FindingBody {
  const object = agent === undefined ? POD_NETWORK : objectName(agent);
  const nodes = listUnconnectedNodes(cluster);
  const isInstalled = agent !== undefined && agent.isMissing !== true;
  return {
    severity: "critical",
    object,
    cause: object,
    // For example an image that cannot be pulled.
    explainedBy: [object],
    message: `new pods get no address: ${isInstalled ? "the CNI is not ready on any node" : "no CNI is installed"}`,
    evidence: [
      agent === undefined
        ? "no DaemonSet writes to the nodes' /etc/cni"
        : `${object}: ${describeReadiness(agent)}`,
      ...nodes.slice(0, 1).map(({ name, message }) => `Node ${name}: ${message}`),
    ],
    ...suggestRemedy(input, agent),
    symptoms: [
      ...nodes.map(({ name }) => name),
      CLUSTER_DNS_SERVICE,
      ...(agent?.isMissing === true && agent.name === "cilium"
        ? ["Deployment kube-system/cilium-operator"]
        : []),
      ...cluster.workloads.filter(({ ready, wanted }) => ready < wanted).map(objectName),
    ],
  };
}

function suggestRemedy(
  input: DoctorInput,
  agent: SystemWorkload | undefined,
): Pick<FindingBody, "fix" | "command"> {
  if (agent === undefined) return { fix: input.castle === undefined ? "install a CNI" : INSTALL_NETWORK };
  if (agent.isMissing !== true) {
    const command = kubectlCommand(input, `-n ${agent.namespace} describe daemonset ${agent.name}`);
    return { fix: "read the events and logs of its pods", command };
  }
  if (agent.name === "cilium") return { fix: "install Cilium again", command: "castle up" };
  return {
    fix: "reapply the objects in the Talos manifest",
    command: "castle talosctl -- get manifests 05-flannel -o yaml",
  };
}
