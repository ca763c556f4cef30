import { Nodes } from "../../../clients/kubernetes/model/core.ts";
import { list } from "../../../clients/kubernetes/model/read.ts";
import type { CallSettings, TalosClient } from "../../../clients/talos/client.ts";
import { controlPlanes, apiAddress } from "../../../spec/control-planes.ts";
import { needsAgent } from "../pod-network.ts";
import { CastleError, type HintedMessage } from "../../../support/errors/castle-error.ts";
import { type KubernetesApi, withApi } from "../../../clients/kubernetes/api.ts";
import { type AgentCount, readNetworkAgents } from "../../../clients/kubernetes/network-agents.ts";
import { type ClusterNode, createClusterReader } from "../../../clients/kubernetes/cluster.ts";
import type { Castle, CastleNode } from "../../../spec/castle.ts";
import { groupByHost, type Maintenance } from "../../../spec/maintenance.ts";
import type { Secret } from "../../../support/secret.ts";
import { etcdMembers, etcdStatus } from "../../../clients/talos/etcd.ts";
import { getVersion } from "../../../clients/talos/machine.ts";
import { machineState } from "../../../clients/talos/stage.ts";
import { holdsAddress } from "../../../clients/talos/vip.ts";
import type { Infrastructure } from "../../infrastructure/infrastructure.ts";
import { readMaintenance } from "../../infrastructure/maintenance.ts";
import { readPowers } from "../../infrastructure/power-control.ts";
import { locateNodes } from "../../infrastructure/zones.ts";
import { readPlatformStatus } from "../../platform/status.ts";
import { NodeClients } from "../../infrastructure/node-clients.ts";
import type { Credentials } from "../../../clients/talos/talosconfig.ts";
import { ignoreFailure, isFailure } from "../../../support/errors/failure.ts";
import { MISSING_SECRETS_HINT } from "../../../clients/secrets/require-secret.ts";
import type { CastleStatus, NodeStatus } from "./documents.ts";

/** Milliseconds for each node: a dead one must not delay the status for long. */
const NODE_TIMEOUT_MS = 2_500;

export interface StatusSources {
  readonly castle: Castle;
  readonly infrastructure: Infrastructure;
  readonly credentials: Credentials | undefined;
  /** A kubeconfig for this machine. */
  readonly kubeconfig: Secret | undefined;
  readonly now: Date;
  readonly signal: AbortSignal;
}

/** The current state of the cluster, from all sources in parallel. Those that do not respond are reported as unreachable. */
export async function readCastleStatus(sources: StatusSources): Promise<CastleStatus> {
  const { castle } = sources;
  const warnings = [...explainMissingCredentials(sources)];
  const noteFailure = (error: unknown): undefined => {
    if (!isFailure(error)) throw error;
    warnings.unshift({ message: error.message, hint: error.hint ?? "castle doctor" });
  };
  const [maintenance, hosts, machines, talos, [cluster, podNetwork, platform] = []] = await Promise.all([
    readSourcesMaintenance(sources),
    locateNodes(sources, noteFailure),
    readPowers(sources, castle.nodes),
    readTalos(sources),
    readKubernetes(sources),
  ]);
  const nodes = castle.nodes.map((node, index): NodeStatus => {
    const state = talos[index];
    const member = state?.etcd;
    const registered = cluster?.nodes.find(({ name }) => name === node.name);
    return {
      name: node.name,
      role: node.role,
      pool: node.pool,
      address: node.address,
      host: hosts?.get(node.name) ?? node.host,
      // A physical machine shows its power only by responding.
      machine:
        node.metal && state && state.stage !== "silent" ? "running" : (machines?.get(node.name) ?? "unknown"),
      talos: state?.stage ?? "unknown",
      talosVersion: state?.version,
      etcd: member === "unknown" ? undefined : member,
      vip: state?.vip === true,
      kubernetes: cluster === undefined ? "unknown" : kubernetesState(registered),
      kubeletVersion: registered?.kubeletVersion,
    };
  });
  const voters = nodes.flatMap(({ name, etcd }) => (etcd === "leader" || etcd === "voter" ? [name] : []));
  const expectedVoters = controlPlanes(castle).length;
  const holder = nodes.find(({ vip }) => vip)?.name;
  return {
    castle: castle.name,
    ...(maintenance.size > 0 && { maintenance: groupByHost(maintenance) }),
    healthy:
      maintenance.size === 0 &&
      nodes.every(
        (node) => node.machine === "running" && node.talos === "running" && node.kubernetes === "ready",
      ) &&
      voters.length === expectedVoters &&
      (castle.network.vip === undefined || holder !== undefined) &&
      (castle.network.cni === "flannel" || isNetworkReady(castle, podNetwork)) &&
      (castle.gitops === undefined || platform?.healthy === true),
    nodes,
    etcd: {
      voters,
      leader: nodes.find(({ etcd }) => etcd === "leader")?.name,
      ...listUnknown(nodes, talos, "etcd"),
    },
    vip: {
      address: apiAddress(castle),
      holder,
      ...(castle.network.vip === undefined ? { off: true } : listUnknown(nodes, talos, "vip")),
    },
    kubernetes: cluster?.version,
    ...(podNetwork === undefined ? {} : { podNetwork }),
    ...(platform === undefined ? {} : { platform }),
    ...(warnings.length > 0 && { warnings }),
  };
}

/** Without credentials, no node can be asked. */
export function explainMissingCredentials({
  castle,
  credentials,
  kubeconfig,
}: StatusSources): readonly HintedMessage[] {
  if ((credentials ?? kubeconfig) !== undefined) return [];
  const message = `Cluster ${castle.name} has not been created yet, or its secret store lacks its credentials`;
  return [{ message, hint: MISSING_SECRETS_HINT }];
}

function listUnknown(
  nodes: readonly NodeStatus[],
  talos: readonly TalosState[],
  question: "etcd" | "vip",
): Pick<CastleStatus["etcd"], "unknown"> {
  const unknown = nodes
    .filter((_, index) => talos[index] === undefined || talos[index][question] === "unknown")
    .filter(({ role, machine }) => role === "controlplane" && machine !== "stopped" && machine !== "missing")
    .map(({ name }) => name);
  return unknown.length === 0 ? {} : { unknown };
}

export function readSourcesMaintenance(sources: Omit<StatusSources, "now">): Promise<Maintenance> {
  const { kubeconfig, signal } = sources;
  return readMaintenance(
    sources,
    async () => kubeconfig && withApi(kubeconfig, (api) => list(api, Nodes, { signal }).catch(ignoreFailure)),
  );
}

function isNetworkReady({ network }: Castle, agents: AgentCount | undefined): boolean {
  return agents !== undefined && agents.ready >= Math.max(agents.wanted, needsAgent(network) ? 1 : 0);
}

interface TalosState {
  readonly stage: string;
  readonly version: string | undefined;
  readonly etcd: NodeStatus["etcd"] | "unknown";
  readonly vip: boolean | "unknown";
}

async function readTalos({
  castle,
  infrastructure,
  credentials,
  signal,
}: StatusSources): Promise<readonly TalosState[]> {
  if (credentials === undefined) return [];
  const clients = new NodeClients({ infrastructure }, credentials);
  try {
    return await Promise.all(castle.nodes.map((node) => queryNode(node, castle, clients, signal)));
  } finally {
    clients.close();
  }
}

async function queryNode(
  node: CastleNode,
  castle: Castle,
  clients: NodeClients,
  signal: AbortSignal,
): Promise<TalosState> {
  const settings = { deadline: NODE_TIMEOUT_MS, signal };
  const client = await clients.trusted(node);
  try {
    const [{ stage }, running] = await Promise.all([
      machineState(client, settings),
      getVersion(client, settings),
    ]);
    if (node.role === "worker") return { stage, version: running.talos, etcd: undefined, vip: false };
    const [vip, etcd] = await Promise.all([
      castle.network.vip === undefined
        ? undefined
        : holdsAddress(client, castle.network.vip, settings).catch(ignoreFailure),
      etcdRole(client, node, settings).catch((error: unknown) =>
        isFailure(error) && error.code === "talos/unreachable" ? ("unknown" as const) : ignoreFailure(error),
      ),
    ]);
    return { stage, version: running.talos, etcd, vip: vip ?? "unknown" };
  } catch (error) {
    ignoreFailure(error);
    return { stage: stageOf(error), version: undefined, etcd: "unknown", vip: "unknown" };
  }
}

function stageOf(error: unknown): string {
  if (!(error instanceof CastleError) || error.code !== "talos/refused") return "silent";
  return error.details["isExpired"] === true
    ? "a certificate has expired, or a clock is wrong"
    : "not ours, or in maintenance";
}

async function etcdRole(
  client: TalosClient,
  node: CastleNode,
  settings: CallSettings,
): Promise<NodeStatus["etcd"]> {
  const [members, own] = await Promise.all([etcdMembers(client, settings), etcdStatus(client, settings)]);
  const member = members.find(({ name }) => name === node.name);
  if (member === undefined) return undefined;
  if (member.learner) return "learner";
  return own.leader === member.id ? "leader" : "voter";
}

async function readKubernetes({ castle, kubeconfig, now, signal }: StatusSources) {
  if (kubeconfig === undefined) return undefined;
  return withApi(kubeconfig, (api) =>
    Promise.all([
      readCluster(api, signal).catch(ignoreFailure),
      castle.network.cni === "flannel" ? undefined : readNetworkAgents(api, signal).catch(ignoreFailure),
      castle.gitops && readPlatformStatus(castle, api, { now, signal }).catch(ignoreFailure),
    ]),
  );
}

async function readCluster(api: KubernetesApi, signal: AbortSignal) {
  const cluster = createClusterReader(api);
  const [version, nodes] = await Promise.all([cluster.version(signal), cluster.nodes(signal)]);
  return { version, nodes };
}

function kubernetesState(node: ClusterNode | undefined): NodeStatus["kubernetes"] {
  if (node === undefined) return "missing";
  return node.ready ? "ready" : "not-ready";
}
