import type { DrainingRun } from "../../cluster/node/drain/draining-run.ts";
import { criticalFinding, type Finding } from "../../manifests/read/finding.ts";
import { assessStep } from "../../cluster/infrastructure/quorum/plan.ts";
import { controlPlanes } from "../../spec/control-planes.ts";
import { isContainer } from "../../spec/driver.ts";
import { minorOf } from "../../spec/versions.ts";
import { formatBytes } from "../../support/format.ts";
import { activeConfig } from "../../clients/talos/active-config.ts";
import { ignoresKernelArgs } from "../../clients/talos/config-text.ts";
import { readDiskSpace } from "../../clients/talos/free-space.ts";
import { hasSecureBoot } from "../../clients/talos/extensions.ts";
import { listMovers } from "../../cluster/volumes/mover.ts";
import { type ClusterAccess, requireApi } from "../../cluster/infrastructure/cluster-access.ts";
import {
  findMember,
  type MembershipRun,
  readEtcdMembership,
} from "../../cluster/infrastructure/etcd/membership.ts";
import { findRemovedApis } from "./deprecated-apis.ts";
import { findBlockingBudgets } from "../../cluster/node/drain/disruption-budgets.ts";
import { findRequiredProblems } from "./health.ts";
import { listTalosNodes, type UpgradeStep } from "./path.ts";
import { selectKernelArgs } from "./schematics.ts";
import { findUnsupportedSettings } from "./removals.ts";
import { hasSplitUpgrade } from "./talos-installer.ts";
import { isSingleNode, listStorageNodes } from "../../spec/workload-nodes.ts";
import { findTupprUpgrades } from "./tuppr.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import type { CastleNode } from "../../spec/castle.ts";
import type { KubernetesApi } from "../../clients/kubernetes/api.ts";
import { Pods } from "../../clients/kubernetes/model/pod.ts";
import { list } from "../../clients/kubernetes/model/read.ts";
import { isMovable } from "../../clients/kubernetes/node-removal.ts";
import { findEtcdChange, pinsEtcd, readEtcdVersions } from "../../cluster/infrastructure/etcd/versions.ts";
import type { NodeClients } from "../../cluster/infrastructure/node-clients.ts";
import { isOlder } from "../../support/version.ts";
import { releasesFor } from "./releases.ts";
import type { CheckResult } from "../../cluster/examination/documents.ts";

/** Required free space in /var: one version's unpacked images, in addition to the current ones. */
const MIN_FREE_BYTES = 2 * 1024 ** 3;
const VAR = "/var";

type Access = Pick<ClusterAccess, "clients" | "api">;

interface Preflight {
  readonly steps: readonly UpgradeStep[];
  /** Whether a spare worker is added before the first step. */
  readonly surge: boolean;
  /** The checks of `castle health` that fail now. */
  readonly failing: readonly CheckResult[];
}

/**
 * Everything that would stop an upgrade halfway, found before anything is touched. Reads only.
 * @throws CastleError if the cluster does not respond
 */
export async function listBlockingFindings(
  run: DrainingRun,
  access: Access,
  { steps, surge, failing }: Preflight,
): Promise<readonly Finding[]> {
  if (steps.length === 0) return [];
  const kubernetes = steps.flatMap(({ product, to }) => (product === "kubernetes" ? [to] : []));
  const findings = await Promise.all([
    findQuorumProblems(run, access, steps),
    findOutdatedEtcd(run, access.clients, steps),
    findTupprUpgrades(requireApi(run.castle.name, access.api), run.signal),
    findFullDisks(run, access),
    findRemovedSettings(run, access, steps),
    kubernetes.length === 0 ? [] : findRemovedApis(run, Math.max(...kubernetes.map(minorOf))),
    findIgnoredKernelArgs(run, access, steps),
    findSecureBootChanges(run, access, steps),
    findDrainProblems(run, access, { steps, surge }),
  ]);
  return [...findRequiredProblems(failing), ...findings.flat()];
}

/** Each control plane restarts, so etcd must keep quorum without any one of them. */
async function findQuorumProblems(
  run: DrainingRun,
  { clients }: Access,
  steps: readonly UpgradeStep[],
): Promise<readonly Finding[]> {
  const membership = await readEtcdMembership(run, clients);
  if (membership === undefined)
    return [criticalFinding("etcd", "no control plane reports its members", "castle status")];
  const restarts = ({ name }: CastleNode) => listTalosNodes(steps).has(name);
  if (membership.members.length === 2 && controlPlanes(run.castle).some(restarts)) {
    const message = "it has only two members and needs both for quorum";
    return [criticalFinding("etcd", message, "castle scale --control-planes 3")];
  }
  return controlPlanes(run.castle).flatMap((node): Finding[] => {
    const member = findMember(membership, node);
    if (member === undefined) return [];
    const { verdict, reason } = assessStep(membership.electorate, { kind: "interrupt", member: member.id });
    return verdict === "refused" ? [criticalFinding(node.name, reason, "castle status")] : [];
  });
}

/** Checks the nodes in parallel. `check` returns undefined for one that passes. */
async function checkNodes(
  nodes: readonly CastleNode[],
  check: (node: CastleNode) => Promise<{ readonly message: string; readonly fix: string } | undefined>,
): Promise<readonly Finding[]> {
  const found = nodes.map(async (node): Promise<Finding | []> => {
    const problem = await check(node);
    return problem === undefined ? [] : { severity: "critical", object: node.name, ...problem };
  });
  return (await Promise.all(found)).flat();
}

function findFullDisks({ castle, signal }: DrainingRun, { clients }: Access): Promise<readonly Finding[]> {
  return checkNodes(castle.nodes, async (node) => {
    const free = (await readDiskSpace(await clients.trusted(node), VAR, { signal }))?.free;
    if (free === undefined || free >= MIN_FREE_BYTES) return undefined;
    return {
      message: `${VAR} has ${formatBytes(free)} free, but an upgrade needs ${formatBytes(MIN_FREE_BYTES)} for new images`,
      fix: "give the node a larger disk in castle.yaml, then: castle up",
    };
  });
}

/** The nodes' settings must fit every step, and castle.yaml must stay valid with the last one. */
async function findRemovedSettings(
  { castle, signal }: DrainingRun,
  { clients }: Access,
  steps: readonly UpgradeStep[],
): Promise<readonly Finding[]> {
  const found = await Promise.all(
    castle.nodes.map(async (node) => {
      const config = await activeConfig(await clients.trusted(node), { signal });
      return findUnsupportedSettings(castle, node, config ?? "", steps);
    }),
  );
  return found.flat();
}

/** The upgrade calls of Talos 1.13 and newer write the boot loader of an older configuration without these. */
async function findIgnoredKernelArgs(
  { castle, signal }: DrainingRun,
  { clients }: Access,
  steps: readonly UpgradeStep[],
): Promise<readonly Finding[]> {
  if (!steps.some(({ product, from }) => product === "talos" && from.some(hasSplitUpgrade))) return [];
  return checkNodes(castle.nodes, async (node) => {
    const config = await activeConfig(await clients.trusted(node), { signal });
    const passed = await selectKernelArgs({ run: { castle, signal }, clients }, node);
    if (!ignoresKernelArgs(config ?? "", passed ?? [])) return undefined;
    const message = "Talos drops machine.install.extraKernelArgs during this upgrade and boots without them";
    return { message, fix: "move them to talos.kernelArgs, then: castle up" };
  });
}

/** The firmware would refuse an installer's unsigned kernel, and the TPM would not release its keys. */
async function findSecureBootChanges(
  { castle, signal }: DrainingRun,
  { clients }: Access,
  steps: readonly UpgradeStep[],
): Promise<readonly Finding[]> {
  const installed = listTalosNodes(steps);
  const unsigned = castle.nodes.filter(
    (node) => installed.has(node.name) && !node.secureBoot && !isContainer(castle, node),
  );
  return checkNodes(unsigned, async (node) => {
    if (!(await hasSecureBoot(await clients.trusted(node), { signal }))) return undefined;
    const message =
      "it runs with secure boot, so it would not boot the unsigned Talos that castle.yaml selects";
    return { message, fix: "set secureBoot: true for its pool" };
  });
}

async function findDrainProblems(
  { castle, signal, ignoredBudgets: ignored = [] }: DrainingRun,
  access: Access,
  { steps, surge }: Omit<Preflight, "failing">,
): Promise<readonly Finding[]> {
  const drained = listTalosNodes(steps);
  if (drained.size === 0) return [];
  const api = requireApi(castle.name, access.api);
  return [
    ...(isSingleNode(castle) ? [] : await findBlockingBudgets(api, { drained, surge, ignored, signal })),
    ...(await findBarePods(api, signal)),
  ];
}

export function blockedError(findings: readonly Finding[]): CastleError {
  const lines = findings.map(
    ({ object, message, fix }) => `  ${object}: ${message}${fix === undefined ? "" : `\n    → ${fix}`}`,
  );
  return new CastleError("lifecycle/upgrade-blocked", {
    message: `Nothing was changed, because these problems would stop the upgrade halfway:\n${lines.join("\n")}`,
    hint: "fix the listed problems, then run the same command again",
    details: { findings },
  });
}

/** The backup before the first step needs every data disk. */
export async function findUnreachableDisks(
  { castle, signal }: DrainingRun,
  { api }: Access,
): Promise<readonly Finding[]> {
  const nodes = listStorageNodes(castle);
  const movers = nodes.length === 0 ? [] : await listMovers(requireApi(castle.name, api), signal);
  const message = "its data disk cannot be backed up, because no mover pod is ready there";
  return nodes
    .filter(({ name }) => !movers.some(({ node, ready }) => node === name && ready))
    .map(({ name }) => criticalFinding(name, message, "castle up"));
}

/** Pods that no controller recreates after their node is drained. */
async function findBarePods(api: KubernetesApi, signal: AbortSignal): Promise<readonly Finding[]> {
  const pods = await list(api, Pods, { fieldSelector: "spec.nodeName!=", signal });
  const bare = pods.filter((pod) => isMovable(pod) && pod.metadata.ownerReferences.length === 0);
  return bare.map(({ metadata }) => ({
    severity: "critical",
    object: `Pod ${metadata.namespace}/${metadata.name}`,
    message: "no controller recreates it, so it is lost when its node is drained",
    fix: "make it a Deployment, or delete it",
  }));
}

/** Members that are too old for the first Talos step. Later steps start from a release that castle has chosen. */
async function findOutdatedEtcd(
  run: MembershipRun,
  clients: NodeClients,
  steps: readonly UpgradeStep[],
): Promise<readonly Finding[]> {
  const { castle } = run;
  const step = steps.find(({ product }) => product === "talos");
  const change = step && findEtcdChange(step.from[0] ?? step.to, step.to);
  if (change === undefined) return [];
  const { members, unreachable } = await readEtcdVersions(run, clients);
  // Once a member runs the newer etcd, finishing the step is the only way to the same version everywhere.
  if (members.some(({ version }) => !isOlder(version, change.newer))) return [];
  const talos = releasesFor(castle.hypervisor).talos.get(change.talos - 1);
  const kubernetes = steps.find(({ product }) => product === "kubernetes")?.from.at(-1);
  const fix = `castle upgrade --talos ${talos}${kubernetes === undefined ? "" : ` --kubernetes ${kubernetes}`}`;
  const findings = unreachable.map((name) =>
    criticalFinding(name, "its etcd does not report its version", "castle status"),
  );
  for (const { node, version } of members) {
    if (!isOlder(version, change.minimum) || (await pinsEtcd(run, clients, node))) continue;
    const message = `it runs etcd ${version}, but etcd ${change.newer} in Talos 1.${change.talos} requires ${change.minimum} or later first`;
    findings.push(criticalFinding(node.name, message, fix));
  }
  return findings;
}
