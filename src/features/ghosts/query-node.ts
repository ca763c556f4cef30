import { setTimeout as delay } from "node:timers/promises";
import { CastleError } from "../../support/errors/castle-error.ts";
import { parseEtcdFindings, parseTalosFindings } from "./classify/log-findings.ts";
import type { Affiliate, LogFinding, NodeReport } from "./classify/membership-report.ts";
import type { CastleNode } from "../../spec/castle.ts";
import type { TalosClient } from "../../clients/talos/client.ts";
import {
  type EtcdMember,
  type EtcdStatus,
  etcdAlarms,
  etcdMembers,
  etcdStatus,
} from "../../clients/talos/etcd.ts";
import { type EtcdAlarm, alarmsRaisedBy, canVote } from "../../clients/talos/etcd-alarm.ts";
import { hostnames, members as discoveryMembers } from "../../clients/talos/kinds.ts";
import { logLines } from "../../clients/talos/logs.ts";
import { getNodeTime } from "../../clients/talos/clock.ts";
import { getResource, listResources } from "../../clients/talos/resources.ts";
import { getServiceHistory } from "../../clients/talos/service-history.ts";
import { machineState } from "../../clients/talos/stage.ts";
import { queryOwnership } from "../../clients/talos/node-ownership.ts";
import type { NodeClients } from "../../cluster/infrastructure/node-clients.ts";
import type { TimeBudget } from "./time-budget.ts";

/** Milliseconds for a node's first response: a dead node must leave time to query the others. */
const FIRST_ANSWER_TIMEOUT_MS = 2_400;
/** Milliseconds for queries that a member answers only while it has a leader. */
const LEADER_QUERY_TIMEOUT_MS = 1_500;
/** Lines of a log that usually reach back to the start of the service. */
const LOG_TAIL_LINES = 4_000;
/** Milliseconds within which a healthy etcd responds. */
const HEALTHY_ANSWER_TIMEOUT_MS = 300;

/** A node's responses about itself and about the others. */
export interface NodeAnswers {
  readonly node: CastleNode;
  readonly report: Omit<NodeReport, "machine">;
  /** Undefined: it returned no list, because it is not a member or has no quorum. */
  readonly members?: readonly EtcdMember[] | undefined;
  readonly discovery?: readonly Affiliate[] | undefined;
}

/** Asks one node for its own state and for its view of the cluster. */
export async function queryNode(
  clients: NodeClients,
  node: CastleNode,
  budget: TimeBudget,
): Promise<NodeAnswers> {
  const { name, role } = node;
  const client = await budget.waitFor(clients.trusted(node));
  const answer = client === undefined ? "silent" : await classifyAnswer(clients, node, client, budget);
  if (client === undefined || answer !== "trusted") return { node, report: { name, answer } };
  const [discovery, hostname, etcd] = await Promise.all([
    budget.waitFor(readAffiliates(client, budget)),
    budget.waitFor(getResource(client, hostnames, "hostname", budget.settings())),
    role === "controlplane" ? queryEtcd(client, budget) : undefined,
  ]);
  return {
    node,
    report: { name, answer, hostname: hostname?.spec.hostname, etcd: etcd?.service },
    members: etcd?.members,
    discovery,
  };
}

/** The first call uses the connection of all later ones. Only a node that refuses it is queried for its ownership. */
async function classifyAnswer(
  clients: NodeClients,
  node: CastleNode,
  client: TalosClient,
  budget: TimeBudget,
): Promise<NodeReport["answer"]> {
  const settings = budget.settings(FIRST_ANSWER_TIMEOUT_MS);
  const first = await budget.waitFor(
    machineState(client, settings).then(
      () => "trusted" as const,
      (error: unknown) => {
        if (error instanceof CastleError && error.code === "talos/refused") return "refused" as const;
        throw error;
      },
    ),
  );
  if (first === undefined) return "silent";
  if (first === "trusted") return first;
  const { credentials } = clients;
  const endpoint = await budget.waitFor(clients.endpoint(node));
  if (endpoint === undefined) return "silent";
  const found = await budget.waitFor(queryOwnership({ endpoint, name: node.name, credentials, ...settings }));
  return found === undefined ? "silent" : ANSWERS[found.kind];
}

const ANSWERS = { ours: "trusted", new: "maintenance", stranger: "foreign", silent: "silent" } as const;

async function readAffiliates(client: TalosClient, budget: TimeBudget): Promise<Affiliate[]> {
  const listed = await listResources(client, discoveryMembers, budget.settings());
  return listed.map(({ id, spec: { addresses, machineType } }) => ({
    name: id,
    addresses,
    role: machineType === "controlplane" || machineType === "worker" ? machineType : "unknown",
  }));
}

async function queryEtcd(client: TalosClient, budget: TimeBudget) {
  const settings = budget.settings();
  const [history, now] = await Promise.all([
    budget.waitFor(getServiceHistory(client, "etcd", settings)),
    budget.waitFor(getNodeTime(client, settings)),
  ]);
  if (history === undefined) return undefined;
  const { state, since, started } = history;
  const running = state === "Running" || state === "Waiting";
  // Without a leader a member still reports its own status, but the member list and the alarms hang.
  const answers = Promise.all([
    running ? budget.waitFor(etcdStatus(client, budget.settings(FIRST_ANSWER_TIMEOUT_MS))) : undefined,
    running
      ? budget.waitFor(etcdMembers(client, { ...budget.settings(LEADER_QUERY_TIMEOUT_MS), local: true }))
      : undefined,
    running ? budget.waitFor(etcdAlarms(client, budget.settings(LEADER_QUERY_TIMEOUT_MS))) : undefined,
  ]);
  const vote = answers.then(([status, members, alarms]) => assessMember(status, members, alarms));
  // A healthy member's log holds only errors about others. An etcd that keeps crashing never responds, and its log
  // is long, so the log is read while the response is awaited.
  const early = await Promise.race([vote, delay(HEALTHY_ANSWER_TIMEOUT_MS, undefined, { ref: false })]);
  const logFindings = early?.healthy === true ? [] : readLogFindings(client, started, budget);
  const [[status, members], { healthy, alarms }, words] = await Promise.all([answers, vote, logFindings]);
  return {
    members,
    service: {
      state,
      seconds:
        now === undefined || since === undefined ? undefined : (now.getTime() - since.getTime()) / 1000,
      healthy,
      ...(status === undefined ? {} : { member: status.id, version: status.version }),
      ...(alarms.length === 0 ? {} : { alarms }),
      logFindings: healthy ? [] : words,
    },
  };
}

/** Whether a member reports that it is a voter with consistent data, and the alarms that it raised itself. */
function assessMember(
  status: EtcdStatus | undefined,
  members: readonly EtcdMember[] | undefined,
  alarms: readonly EtcdAlarm[] | undefined,
): { readonly healthy: boolean; readonly alarms: readonly string[] } {
  if (status === undefined) return { healthy: false, alarms: [] };
  const own = alarmsRaisedBy(status, alarms ?? []);
  const isMember = members?.some(({ id }) => id === status.id) === true;
  return { healthy: isMember && !status.learner && canVote(status, own), alarms: own };
}

async function readLogFindings(
  client: TalosClient,
  started: Date | undefined,
  budget: TimeBudget,
): Promise<LogFinding[]> {
  const lines = async (service: string) =>
    (await budget.waitFor(logLines(client, service, { ...budget.settings(), tail: LOG_TAIL_LINES }))) ?? [];
  const [talos, etcd] = await Promise.all([lines("machined"), lines("etcd")]);
  return [...new Set([...parseTalosFindings(talos), ...parseEtcdFindings(etcd, started)])];
}
