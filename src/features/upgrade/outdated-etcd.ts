import type { Finding } from "../../manifests/read/finding.ts";
import type { MembershipRun } from "../../cluster/infrastructure/etcd/membership.ts";
import { findEtcdChange, pinsEtcd, readEtcdVersions } from "../../cluster/infrastructure/etcd/versions.ts";
import type { NodeClients } from "../../cluster/infrastructure/node-clients.ts";
import { isOlder } from "../../support/version.ts";
import type { UpgradeStep } from "./path.ts";
import { releasesFor } from "./releases.ts";

/** Members that are too old for the first Talos step. Later steps start from a release that castle has chosen. */
export async function findOutdatedEtcd(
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
  const findings = unreachable.map(
    (object): Finding => ({
      severity: "critical",
      object,
      message: "its etcd does not report its version",
      fix: "castle status",
    }),
  );
  for (const { node, version } of members) {
    if (!isOlder(version, change.minimum) || (await pinsEtcd(run, clients, node))) continue;
    findings.push({
      severity: "critical",
      object: node.name,
      message: `it runs etcd ${version}, but etcd ${change.newer} in Talos 1.${change.talos} requires ${change.minimum} or later first`,
      fix: `castle upgrade --talos ${talos}${kubernetes === undefined ? "" : ` --kubernetes ${kubernetes}`}`,
    });
  }
  return findings;
}
