import type { LogFinding } from "./membership-report.ts";

/** Log messages of etcd 3.5 and 3.6 and of Talos 1.10 and newer. */
const LOG_PATTERNS: readonly (readonly [LogFinding, RegExp])[] = [
  ["waits-to-join", /etcd is waiting to join the cluster/],
  ["peer-exists", /Peer URLs already exists/],
  ["unhealthy-cluster", /etcdserver: unhealthy cluster/],
  ["too-many-learners", /too many learner members in cluster/],
  ["removed", /the member has been permanently removed from the cluster/],
  ["other-cluster", /cluster ID mismatch/],
];

/** The etcd errors in the Talos log since the service last started. */
export function parseTalosFindings(lines: Iterable<string>): LogFinding[] {
  const found = new Set<LogFinding>();
  for (const line of lines) {
    if (line.includes("service[etcd](Starting)")) found.clear();
    else for (const finding of matchFindings(line)) found.add(finding);
  }
  return [...found];
}

/**
 * The errors in the etcd log (one JSON object per line) since the given time on etcd's clock.
 * @param since undefined: the whole log
 */
export function parseEtcdFindings(lines: Iterable<string>, since: Date | undefined): LogFinding[] {
  const found = [...lines].flatMap((line) => {
    const findings = matchFindings(line);
    const at = findings.length === 0 ? undefined : parseLogTime(line);
    return since !== undefined && at !== undefined && at < since ? [] : findings;
  });
  return [...new Set(found)];
}

function matchFindings(line: string): LogFinding[] {
  return LOG_PATTERNS.flatMap(([finding, words]) => (words.test(line) ? [finding] : []));
}

/**
 * Seconds since a member was added, according to the log of a member that was running then; a lower bound if the log
 * does not go back that far. Undefined: the log has no timestamps.
 */
export function secondsSinceAdded(lines: Iterable<string>, id: string, now: Date): number | undefined {
  const marks = ['"msg":"added member"', `"added-peer-id":"${id.replace(/^0+/, "")}"`];
  const dated = [...lines].filter((line) => parseLogTime(line) !== undefined);
  const added = dated.findLast((line) => marks.every((mark) => line.includes(mark)));
  const since = parseLogTime(added ?? dated[0] ?? "");
  return since === undefined ? undefined : Math.max(0, (now.getTime() - since.getTime()) / 1000);
}

function parseLogTime(line: string): Date | undefined {
  const at = Date.parse(/"ts":"([^"]+)"/.exec(line)?.[1] ?? "");
  return Number.isNaN(at) ? undefined : new Date(at);
}
