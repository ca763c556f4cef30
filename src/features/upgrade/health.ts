import { criticalFinding, type Finding } from "../../manifests/read/finding.ts";
import { judgeHealth, splitByApplication } from "../../cluster/examination/health.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { tryPoll } from "../../support/poll.ts";
import type { CastleRun } from "../../cluster/infrastructure/castle-run.ts";
import { localKubeconfig } from "../../cluster/infrastructure/client-config.ts";
import type { ClusterAccess } from "../../cluster/infrastructure/cluster-access.ts";
import { examineCastle } from "../../cluster/examination/examine-castle.ts";
import { SELF_HEALING_CHECKS } from "../../cluster/up/health.ts";
import { listNodesWithoutDevice } from "./guest-agent.ts";
import { findFailingUserChecks } from "../../cluster/node/drain/user-checks.ts";
import type { CheckResult } from "../../cluster/examination/documents.ts";

/** The ID under which the checks from castle.yaml are listed with those of `castle health`. */
const USER_CHECKS = "upgrade-checks";

/** The `castle health` checks that must pass before a node is interrupted. The others are left to the user's judgment. */
const REQUIRED_CHECKS: ReadonlySet<string> = new Set([
  "apid-ready",
  "boot-finished",
  "etcd-healthy",
  "etcd-members",
  "etcd-space",
  "vip-holder",
  "kubelet-healthy",
  "static-pods",
  "nodes-ready",
  "system-workloads",
  USER_CHECKS,
]);

/**
 * The failing checks among those that an upgrade can affect. An already broken application does not mask failures of
 * sites or other applications.
 * @param environment for Git, whose state is part of the cluster's health
 */
export async function findFailingChecks(
  run: CastleRun,
  clients: ClusterAccess["clients"],
  environment: Readonly<Record<string, string | undefined>>,
): Promise<readonly CheckResult[]> {
  const kubeconfig = await run.store.get("kubeconfig");
  const access = kubeconfig === undefined ? undefined : await localKubeconfig(run, kubeconfig);
  const [examination, findings] = await Promise.all([
    examineCastle({ ...run, clients, kubeconfig: access, environment }, false),
    findFailingUserChecks(run.castle.upgrade?.checks ?? [], run.signal),
  ]);
  const checks = judgeHealth(examination).checks.filter(
    ({ id, verdict }) => verdict !== "healthy" && (REQUIRED_CHECKS.has(id) || SELF_HEALING_CHECKS.has(id)),
  );
  // The upgrade itself gives these nodes their device.
  const excused = checks.some(({ id }) => id === "boot-finished")
    ? await listNodesWithoutDevice(run, clients)
    : [];
  const isExcused = ({ object }: Finding) => excused.some(({ name }) => name === object);
  const failing = splitByApplication(checks).filter(
    (check) =>
      check.id !== "boot-finished" || check.unknown !== undefined || !check.findings.every(isExcused),
  );
  if (findings.length === 0) return failing;
  return [...failing, { id: USER_CHECKS, title: "upgrade.checks", verdict: "findings", findings }];
}

/** The findings of these checks that prevent interrupting a node. */
export function findRequiredProblems(failing: readonly CheckResult[]): readonly Finding[] {
  return toFindings(failing.filter(({ id }) => REQUIRED_CHECKS.has(id)));
}

function toFindings(checks: readonly CheckResult[]): readonly Finding[] {
  return checks.flatMap(({ title, findings, unknown }): readonly Finding[] =>
    unknown === undefined ? findings : [criticalFinding(title, unknown, "castle status")],
  );
}

/** Milliseconds to wait for whatever an interrupted upgrade restarted last. */
const START_TIMEOUT_MS = 60_000;
/** Each examination reads the whole cluster while it is busy starting pods. */
const PACE = { interval: 1_000, maxInterval: 3_000 };

/** Reads the checks that fail now. */
type ReadFailing = () => Promise<readonly CheckResult[]>;

/** Waits for a cluster that is still recovering. @returns the checks that still fail */
export async function settle(
  { signal }: Pick<CastleRun, "signal">,
  readFailing: ReadFailing,
): Promise<readonly CheckResult[]> {
  let failing: readonly CheckResult[] = [];
  const check = async () => {
    failing = await readFailing();
    return findRequiredProblems(failing).length === 0 ? true : undefined;
  };
  await tryPoll(check, { ...PACE, timeout: START_TIMEOUT_MS, signal });
  return failing;
}

/**
 * Waits until everything that was healthy before the upgrade is healthy again, including the sites.
 * @param before ids of the checks that failed already
 * @throws CastleError lifecycle/upgrade-failed
 */
export async function assertStillHealthy(
  run: Pick<CastleRun, "signal" | "timeout">,
  readFailing: ReadFailing,
  before: ReadonlySet<string>,
): Promise<{ detail: string }> {
  let failing: readonly CheckResult[] = [];
  const check = async () => {
    failing = (await readFailing()).filter(
      ({ id }) => !before.has(id) && !before.has(id.replace(/\/.*/, "")),
    );
    return failing.length === 0 ? true : undefined;
  };
  const healthy = await tryPoll(check, { ...PACE, timeout: run.timeout, signal: run.signal });
  if (healthy === true) return { detail: "no new problems" };
  const problems = toFindings(failing);
  throw new CastleError("lifecycle/upgrade-failed", {
    message: `These checks passed before the step but still fail after ${run.timeout / 1000} s: ${problems.map(({ object, message }) => `${object}: ${message}`).join("; ")}`,
    hint: "castle doctor shows the cause; castle upgrade continues from here",
    details: { findings: problems },
  });
}
