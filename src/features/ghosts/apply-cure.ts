import { saveValues } from "../../clients/secrets/values.ts";
import { openGuest } from "../../cluster/infrastructure/guest.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import type { Cure, AssessedGhost } from "./classify/ghost.ts";
import type { MembershipReport } from "./classify/membership-report.ts";
import { runStep, type StepResult } from "../../support/journal/step.ts";
import { deleteNode } from "../../clients/kubernetes/node-removal.ts";
import { formatQuorum } from "../../cluster/infrastructure/quorum/quorum-status.ts";
import { tryPoll } from "../../support/poll.ts";
import type { CastleRun } from "../../cluster/infrastructure/castle-run.ts";
import { assertAddressesSurviveWipe } from "../../cluster/infrastructure/adopted-machines.ts";
import { assertNoExtraDisks } from "../../cluster/infrastructure/data-disks.ts";
import { assertQuorumSafe } from "../../cluster/infrastructure/etcd/quorum-guard.ts";
import { explainForeign, PhysicalInstaller } from "../../cluster/infrastructure/physical/installer.ts";
import { keepAddress } from "../../cluster/infrastructure/physical/keep-address.ts";
import { resolveZones } from "../../cluster/infrastructure/zones.ts";
import type { ClusterAccess } from "../../cluster/infrastructure/cluster-access.ts";
import { forgetInDiscovery, readDiscoveryMembers } from "../../cluster/infrastructure/discovery.ts";
import { getNode, removeForReplacement } from "../nodes/replace.ts";
import { removeMember } from "../../cluster/infrastructure/etcd/remove-member.ts";
import type { CastleNode } from "../../spec/castle.ts";
import { changeLedger, setUnfinished } from "../../cluster/infrastructure/ledger/ledger.ts";
import type { UnfinishedOperation } from "../../formats/home/ledger.ts";
import { assertNothingUnfinished, trackOperation } from "../../cluster/infrastructure/ledger/unfinished.ts";
import { readMembers } from "../../cluster/infrastructure/etcd/membership.ts";
import { omitMissingImages } from "../../cluster/platform/missing-images.ts";
import { waitUntilWiped, wipeNode } from "../../cluster/node/wipe-node.ts";
import { configureNode } from "../../cluster/up/configure-node.ts";
import { getNodeConfig, ensureIdentity } from "../../cluster/node/identity.ts";
import { JoinQueue } from "../../cluster/up/join-queue.ts";

/** Milliseconds for the nodes to learn from discovery that a node is gone. */
const DISCOVERY_TIMEOUT_MS = 10_000;

/** Whether castle can do anything about it besides waiting. */
export function isCurable({ cures }: AssessedGhost): boolean {
  return cures.some(({ kind }) => kind !== "wait" && kind !== "block-upgrade");
}

/**
 * Applies all steps of a ghost's cure in order. Each step checks first and skips what is already done. A machine that
 * has to be recreated is only removed here: `up` creates all of them at once.
 */
export async function applyCure(
  run: CastleRun,
  access: ClusterAccess,
  { cures }: AssessedGhost,
  membership: MembershipReport,
): Promise<void> {
  for (const cure of cures) await applyCureStep(run, access, cure, membership);
}

async function applyCureStep(
  run: CastleRun,
  access: ClusterAccess,
  cure: Cure,
  membership: MembershipReport,
): Promise<void> {
  const { report, signal } = run;
  switch (cure.kind) {
    case "remove-member": {
      const { member } = cure;
      const step = { id: `remove-${member}`, title: `Member ${member} removed from etcd` };
      await runStep(report, step, async () => {
        const assessed = await removeMember(run, access.clients, member);
        return { detail: assessed === undefined ? "already removed" : formatQuorum(assessed.after) };
      });
      return;
    }
    case "wipe-etcd":
      await wipeAndRejoin(run, access, getNode(run, cure.node));
      return;
    case "reprovision": {
      const node = getNode(run, cure.node);
      if ((await run.infrastructure.provider(node)).manager === undefined)
        throw new CastleError("lifecycle/foreign-node", explainForeign(node));
      await assertNoExtraDisks(run, node);
      await removeForReplacement(run, access, node);
      return;
    }
    case "delete-node": {
      const step = { id: `node-${cure.node}`, title: `Node ${cure.node} deleted from Kubernetes` };
      await runStep(report, step, async () => {
        if (access.api === undefined) return { detail: "no cluster" };
        return { detail: (await deleteNode(access.api, cure.node, signal)) ? "deleted" : "already deleted" };
      });
      return;
    }
    case "expire":
      await runStep(report, { id: `forget-${cure.node}`, title: `${cure.node} removed from discovery` }, () =>
        forgetNode(run, access, cure.node, membership),
      );
      return;
    case "wait":
    case "block-upgrade":
      return;
    default:
      cure satisfies never;
  }
}

/**
 * If the discovery service is unreachable, its entry expires on its own. The result says so, and the cure does not
 * fail.
 */
async function forgetNode(
  run: CastleRun,
  { clients }: ClusterAccess,
  name: string,
  { discovery }: MembershipReport,
): Promise<StepResult> {
  const address = discovery?.find((affiliate) => affiliate.name === name)?.addresses[0] ?? "";
  const outcome = await forgetInDiscovery(run, clients, { name, address });
  const gone = await tryPoll(
    async () => {
      const known = await readDiscoveryMembers(run, clients, name);
      return known?.every(({ spec }) => spec.hostname !== name) === true ? true : undefined;
    },
    { interval: 250, timeout: DISCOVERY_TIMEOUT_MS, signal: run.signal },
  );
  if (gone === true || outcome.incomplete === true) return outcome;
  return { detail: `${outcome.detail}; the entry expires within 30 minutes`, incomplete: true };
}

/**
 * Wipes a control plane whose etcd data is useless, verifies that it is empty and lets it join as a new member. The
 * ledger records this, so that the next run continues after an interruption: otherwise an empty machine that is off
 * would look as if it had been switched off on purpose.
 * @throws CastleError lifecycle/quorum before anything is touched, lifecycle/timed-out
 */
export async function wipeAndRejoin(run: CastleRun, access: ClusterAccess, node: CastleNode): Promise<void> {
  const { name } = node;
  await trackOperation(run.home, { verb: "ghosts", node: name }, () =>
    runStep(run.report, { id: `wipe-${name}`, title: `${name}: wiped and verified empty` }, () =>
      wipe(run, access, node),
    ),
  );
  await saveValues(run);
  await runStep(run.report, { id: `rejoin-${name}`, title: `${name}: configured and rejoined` }, async () => {
    const { configs } = await ensureIdentity(await resolveZones(await omitMissingImages(run)));
    const { clients } = access;
    const joinQueue = new JoinQueue(run, clients);
    joinQueue.markEstablished();
    const configured = await configureNode(
      { run, clients, joinQueue, installer: new PhysicalInstaller(run) },
      node,
      getNodeConfig({ configs }, node),
    );
    return { detail: configured === "new" ? "promoted to voter" : "already done" };
  });
  await changeLedger(run.home, (ledger) => setUnfinished(ledger, undefined));
}

async function wipe(
  run: CastleRun,
  { clients, power }: ClusterAccess,
  node: CastleNode,
): Promise<StepResult> {
  const members = await readMembers(run, clients);
  if (members?.some(({ name, learner }) => name === node.name && !learner) === true) {
    return { detail: "already a voter" };
  }
  // It is not a voter, so etcd is not affected. The guard still runs, as before every change to a control plane.
  await assertQuorumSafe(run, clients, {
    what: `Wiping ${node.name}`,
    step: () => ({ kind: "interrupt", member: node.name }),
  });
  const guest = await openGuest(run, clients, node);
  if ((await guest.readOwnership()) === "ours") {
    await assertAddressesSurviveWipe(run, [node]);
    await keepAddress(run, clients, node);
    await wipeNode({ run, clients, power }, node);
  }
  await waitUntilWiped({ run, clients, power }, node);
  return { detail: "maintenance mode, no configuration" };
}

/**
 * Resumes the operation that left a node partially removed. A `castle scale` cannot be resumed here, because only that
 * command knows which nodes are to stay.
 * @throws CastleError lifecycle/unfinished
 */
export async function resumeInterrupted(
  run: CastleRun,
  access: ClusterAccess,
  unfinished: UnfinishedOperation,
): Promise<void> {
  switch (unfinished.verb) {
    case "ghosts":
      return wipeAndRejoin(run, access, getNode(run, unfinished.node));
    case "replace":
      return removeForReplacement(run, access, getNode(run, unfinished.node));
    case "scale":
      return assertNothingUnfinished(run);
    default:
      return unfinished satisfies never;
  }
}
