import { logLines } from "../../clients/talos/logs.ts";
import { secondsSinceAdded } from "./classify/log-findings.ts";
import type {
  Affiliate,
  EtcdReport,
  Member,
  MembershipReport,
  NodeReport,
  RegisteredNode,
} from "./classify/membership-report.ts";
import { withApi } from "../../clients/kubernetes/api.ts";
import { createClusterReader } from "../../clients/kubernetes/cluster.ts";
import { kubeletTrusts } from "../../clients/kubernetes/kubelet-trust.ts";
import type { CastleNode } from "../../spec/castle.ts";
import { parseVersion } from "../../support/version.ts";
import { getNodeTime } from "../../clients/talos/clock.ts";
import type { EtcdMember } from "../../clients/talos/etcd.ts";
import {
  findUnknownMembers,
  isVoting,
  listPeerHosts,
  UNKNOWN_MEMBER_TIMEOUT_MS,
} from "../../cluster/infrastructure/etcd/membership.ts";
import { NodeClients } from "../../cluster/infrastructure/node-clients.ts";
import { readPowers } from "../../cluster/infrastructure/power-control.ts";
import type { StatusSources } from "../../cluster/examination/status/status.ts";
import { type NodeAnswers, queryNode } from "./query-node.ts";
import { TimeBudget } from "./time-budget.ts";

/** What a report is collected from. */
export interface ReportSources
  extends Pick<StatusSources, "castle" | "infrastructure" | "credentials" | "kubeconfig" | "signal"> {
  /** The arguments of `castle restore` that select the newest backup; undefined: there is none. */
  readonly newestBackup?: () => Promise<string | undefined>;
}

/**
 * Queries all sources of cluster membership in parallel: the machine API and etcd of every node in the spec, discovery,
 * Kubernetes and the hypervisor. Any of them may fail to respond.
 */
export async function collectReport(sources: ReportSources): Promise<MembershipReport> {
  const { castle, signal } = sources;
  const budget = new TimeBudget(signal);
  const [machines, nodeAnswers, kubernetes] = await Promise.all([
    budget.waitFor(readPowers({ ...sources, signal: budget.signalFor() }, castle.nodes)),
    queryNodes(sources, budget),
    budget.waitFor(queryKubernetes(sources, budget)),
  ]);
  const nodes = castle.nodes.map(
    ({ name }): NodeReport => ({
      answer: "silent",
      ...nodeAnswers.nodes.get(name)?.report,
      name,
      machine: machines?.get(name) ?? "unknown",
    }),
  );
  return {
    spec: castle.nodes.map(({ name, address, role }) => ({ name, address, role })),
    // If the API itself rejects the kubeconfig, a kubelet's rejection means nothing.
    nodes: kubernetes === undefined ? nodes : await addKubeletTrust(sources, nodes, budget),
    etcd: nodeAnswers.etcd,
    discovery: nodeAnswers.discovery,
    kubernetes,
  };
}

async function queryNodes({ castle, infrastructure, credentials }: ReportSources, budget: TimeBudget) {
  if (credentials === undefined) {
    return { nodes: new Map<string, NodeAnswers>(), etcd: undefined, discovery: undefined };
  }
  const clients = new NodeClients({ infrastructure }, credentials);
  try {
    const answers = await Promise.all(castle.nodes.map((node) => queryNode(clients, node, budget)));
    return {
      nodes: new Map(answers.map((answer) => [answer.node.name, answer])),
      etcd: await buildEtcdReport({ clients, budget }, answers),
      discovery: commonAffiliates(answers),
    };
  } finally {
    clients.close();
  }
}

/** The affiliates that every responding node knows, because changes reach the nodes one after the other. */
function commonAffiliates(answers: readonly NodeAnswers[]): readonly Affiliate[] | undefined {
  const [first, ...others] = answers.flatMap(({ discovery }) => (discovery === undefined ? [] : [discovery]));
  return first?.filter(({ name }) => others.every((list) => list.some((one) => one.name === name)));
}

async function queryKubernetes(
  { kubeconfig }: ReportSources,
  budget: TimeBudget,
): Promise<readonly RegisteredNode[] | undefined> {
  if (kubeconfig === undefined) return undefined;
  const nodes = await withApi(kubeconfig, (api) => createClusterReader(api).nodes(budget.signalFor()));
  return nodes.map(({ name, address, ready }) => ({ name, address, ready }));
}

const KUBELET_PORT = 10_250;
/** Milliseconds. */
const KUBELET_TIMEOUT_MS = 1_000;

/**
 * Asks the kubelets of running machines whose machine API does not respond. A worker gets the certificate for its
 * machine API from the control planes, and has none if those belong to another cluster.
 */
export async function addKubeletTrust(
  { castle, infrastructure, kubeconfig }: ReportSources,
  nodes: readonly NodeReport[],
  budget: TimeBudget,
): Promise<readonly NodeReport[]> {
  if (kubeconfig === undefined) return nodes;
  const trusts = async (name: string) => {
    const address = castle.nodes.find((node) => node.name === name)?.address;
    if (address === undefined) return undefined;
    const { host, port } = await infrastructure.reach(address, KUBELET_PORT);
    return kubeletTrusts({ host, port, kubeconfig, signal: budget.signalFor(KUBELET_TIMEOUT_MS) });
  };
  return Promise.all(
    nodes.map(async (node) => {
      const { name, answer, machine } = node;
      if (answer !== "silent" || machine === "stopped" || machine === "missing") return node;
      const trusted = await budget.waitFor(trusts(name));
      return trusted === undefined ? node : { ...node, kubelet: trusted ? "trusted" : "foreign" };
    }),
  );
}

/** The context for follow-up queries about members. */
interface QueryContext {
  readonly clients: NodeClients;
  readonly budget: TimeBudget;
}

/**
 * Merges the member lists of all nodes into one. etcd answers this query only if it has quorum. Details that the list
 * lacks are read from a member's log and from the unknown members themselves. Undefined: no node returned a list.
 */
export async function buildEtcdReport(
  { clients, budget }: QueryContext,
  answers: readonly NodeAnswers[],
): Promise<EtcdReport | undefined> {
  const lists = answers.flatMap(({ node, report, members }) =>
    members === undefined ? [] : { node, members, ids: idsOf(members), version: report.etcd?.version ?? "" },
  );
  const countSupporters = (ids: string) => lists.filter((other) => other.ids === ids).length;
  const chosen = lists.toSorted(
    (left, right) =>
      minorVersion(left.version) - minorVersion(right.version) ||
      countSupporters(right.ids) - countSupporters(left.ids),
  )[0];
  if (chosen === undefined) return undefined;
  const unstarted = chosen.members.filter(({ name }) => name === "");
  const unknownMembers = findUnknownMembers(chosen.members, { nodes: answers.map(({ node }) => node) });
  const [ages, voting] = await Promise.all([
    unstarted.length === 0
      ? undefined
      : budget.waitFor(readMemberAges(clients, chosen.node, unstarted, budget)),
    Promise.all(
      unknownMembers.map(async (member) => {
        const votes = isVoting(clients, member, budget.settings(UNKNOWN_MEMBER_TIMEOUT_MS));
        return [member.id, (await budget.waitFor(votes)) === true] as const;
      }),
    ),
  ]);
  const healthy = new Map(voting);
  return {
    agreed: true,
    members: chosen.members.map(
      (member): Member => ({
        id: member.id,
        name: member.name,
        peers: listPeerHosts(member),
        learner: member.learner,
        seconds: ages?.get(member.id),
        healthy: healthy.get(member.id),
      }),
    ),
    contradictions: lists
      .filter(({ ids }) => ids !== chosen.ids)
      .map(({ node, members }) => ({ node: node.name, members: members.map(({ id }) => id) })),
  };
}

/**
 * The minor version as a number. etcd 3.6 reads a different store than 3.5, and if both versions run, the older one is
 * right.
 */
function minorVersion(version: string): number {
  return parseVersion(version)?.minor ?? Number.MAX_SAFE_INTEGER;
}

function idsOf(members: readonly EtcdMember[]): string {
  return members
    .map(({ id }) => id)
    .toSorted()
    .join();
}

/**
 * Lines of etcd's log. Slow requests write a hundred lines a second, so this covers about half a minute, after which a
 * join is over. Reading the whole log of a busy machine would take too long.
 */
const LOG_TAIL_LINES = 4_000;

/** Seconds since each member was added, from the log of a member that was present. */
async function readMemberAges(
  clients: NodeClients,
  reporter: CastleNode,
  members: readonly EtcdMember[],
  budget: TimeBudget,
): Promise<ReadonlyMap<string, number | undefined>> {
  const client = await clients.trusted(reporter);
  const [now, log] = await Promise.all([
    getNodeTime(client, budget.settings()),
    logLines(client, "etcd", { ...budget.settings(), tail: LOG_TAIL_LINES }),
  ]);
  return new Map(
    members.map(({ id }) => [id, now === undefined ? undefined : secondsSinceAdded(log, id, now)]),
  );
}
