import type { Evidence } from "../documents.ts";
import type {
  LogFinding,
  EtcdService,
  ExpectedNode,
  Member,
  NodeReport,
  MembershipReport,
} from "./membership-report.ts";

/** Queries on a report that several classes share. */
export function findExpectedByName({ spec }: MembershipReport, name: string): ExpectedNode | undefined {
  return spec.find((node) => node.name === name);
}

/** The node of the spec that owns an address. */
export function findExpectedByAddress(
  { spec }: MembershipReport,
  addresses: readonly string[],
): ExpectedNode | undefined {
  return spec.find(({ address }) => addresses.includes(address));
}

export function findNodeReport({ nodes }: MembershipReport, name: string): NodeReport | undefined {
  return nodes.find((node) => node.name === name);
}

export function listEtcdMembers({ etcd }: MembershipReport): readonly Member[] {
  return etcd?.members ?? [];
}

/** The messages that Talos logs while it tries to join etcd, which it does only if it has no data. */
const JOIN_FINDINGS: ReadonlySet<LogFinding> = new Set([
  "waits-to-join",
  "peer-exists",
  "unhealthy-cluster",
  "too-many-learners",
]);

/**
 * Whether the node's etcd has no data and is trying to join. Talos reports Preparing until it has joined. A member that
 * restarts with its data is also briefly Preparing, but without these messages.
 */
export function isJoining(etcd: EtcdService | undefined): etcd is EtcdService {
  return (
    etcd?.member === undefined &&
    etcd?.state === "Preparing" &&
    etcd.logFindings.some((finding) => JOIN_FINDINGS.has(finding))
  );
}

/** For evidence: "etcd is Preparing for 31 s: Peer URLs already exists". */
export function formatEtcdService({ state, seconds, logFindings }: EtcdService): string {
  const time = seconds === undefined ? "" : ` for ${Math.round(seconds)} s`;
  const words = logFindings.map((finding) => LOG_FINDING_TEXTS[finding]);
  return `etcd is ${state}${time}${words.length === 0 ? "" : `: ${words.join("; ")}`}`;
}

/** The state of a node's etcd, if the node has reported it. */
export function citeService(node: NodeReport | undefined): readonly Evidence[] {
  return node?.etcd ? [{ source: "machine", fact: `${node.name}: ${formatEtcdService(node.etcd)}` }] : [];
}

export function formatMember({ id, name, peers, learner }: Member): string {
  const kind = learner ? "learner" : "voter";
  return `${kind} ${id}, name ${name === "" ? "none (never started)" : name}, peer ${peers.join(", ")}`;
}

const LOG_FINDING_TEXTS = {
  "waits-to-join": "it has no data and is waiting to join",
  removed: "the member has been permanently removed from the cluster",
  "peer-exists": "Peer URLs already exists",
  "unhealthy-cluster": "unhealthy cluster",
  "too-many-learners": "too many learner members in cluster",
  "other-cluster": "cluster ID mismatch",
} as const;
