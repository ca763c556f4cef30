import { collectProblems } from "../hypervisor/preflight.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import type { CastleRun } from "../infrastructure/castle-run.ts";
import { assertDrainable } from "../node/drain/drain-guard.ts";
import {
  type Partition,
  hasEffect,
  selectAffected,
  type Effect,
  type EffectKind,
  isDestructive,
} from "../infrastructure/effects.ts";
import { assertAddressesSurviveWipe, assertNotHandedOver } from "../infrastructure/adopted-machines.ts";
import { assertNoCaRotation, isInPhase, readCaRotation } from "../infrastructure/ca-rotation.ts";
import { withClusterAccess } from "../infrastructure/cluster-access.ts";
import { findMember, readEtcdMembership } from "../infrastructure/etcd/membership.ts";
import { assertInterruptible } from "../infrastructure/etcd/quorum-guard.ts";
import { assertEtcdJoinable } from "../infrastructure/etcd/versions.ts";
import { assertAddressesAvailable } from "../infrastructure/ledger/address-guard.ts";
import { assertNothingUnfinished } from "../infrastructure/ledger/unfinished.ts";
import { assertMachinesListed } from "../infrastructure/ledger/unlisted-machines.ts";
import {
  assertAddressesFree,
  assertHypervisorReady,
  assertMachineRestartable,
} from "../infrastructure/machines.ts";
import { assertNoMaintenance, findMaintenance } from "../infrastructure/maintenance.ts";
import { askProviders } from "../infrastructure/providers.ts";
import { assertVotesAllowed, planVotes } from "../node/votes.ts";
import { assertFolderReplaceable } from "../platform/gitops/plan.ts";
import type { ChangePlan } from "../plan/change-plan.ts";
import { assertEffectsAllowed } from "./hypervisor-guards.ts";
import { assertRecordsIntact } from "../backup/loss/intact-records.ts";
import { assertVotersKnown } from "../node/etcd-voters.ts";
import {
  assertClusterMatches,
  assertMachinesReusable,
  assertSecretsExist,
  readRunningConfigs,
} from "../node/preconditions.ts";
import type { CastleNode } from "../../spec/castle.ts";
import { controlPlanes } from "../../spec/control-planes.ts";
import { assertFluxCredentialsCurrent } from "../platform/retired-credentials.ts";

/** A read-only check. It sees what a command does, and never which command it is. */
interface Guard {
  /** It runs if the plan has one of these effects. */
  readonly on: readonly EffectKind[] | "any";
  /** And none of these. */
  readonly unless?: readonly EffectKind[];
  /** @throws CastleError to refuse */
  readonly check: (run: CastleRun, plan: ChangePlan) => Promise<unknown>;
}

type Guards = Readonly<Record<string, Guard>>;

/** With these, no node's vote counts any longer. */
const NEW_ETCD = ["delete-etcd", "restore-etcd"] as const;

/** They also run before a command plans, because it cannot read nodes that are off or that castle has given up. */
const ACCESS_GUARDS: Guards = {
  handedOver: { on: "any", unless: ["take-over", "hand-over"], check: (run) => assertNotHandedOver(run) },
  maintenance: {
    on: ["reconcile", "upgrade", "wipe", "configure", "join", "repair-members", "hand-over"],
    check: async (run) => assertNoMaintenance(await findMaintenance(run), run.verb ?? "up"),
  },
};

/** What castle has recorded. If one of these refuses, the others would only report its consequences. */
const STATE_GUARDS: Guards = {
  ...ACCESS_GUARDS,
  records: { on: ["reconcile", ...NEW_ETCD], check: assertRecordsIntact },
  caRotation: {
    on: ["reconcile", "upgrade", "edit-spec", "hand-over"],
    check: assertRotationAllows,
  },
  machinesListed: {
    on: ["reconcile", "upgrade", "repair-members"],
    check: (run, { effects }) =>
      assertMachinesListed(run, { allowsDeleted: !hasEffect(effects, "reconcile") }),
  },
  unfinished: {
    on: ["reconcile", "upgrade", "repair-members"],
    check: (run, { finishes }) => assertNothingUnfinished(run, finishes),
  },
  privileges: { on: "any", check: assertEffectsAllowed },
};

const CLUSTER_GUARDS: Guards = {
  secrets: { on: ["reconcile"], unless: ["restore-etcd"], check: (run) => assertSecretsExist(run) },
  fluxCredentials: { on: ["reconcile"], unless: ["restore-etcd"], check: assertFluxCredentialsCurrent },
  // A repair removes stale members first, and assesses each of its steps after the ones before.
  quorumAfterChange: {
    on: ["delete-machine", "wipe", "edit-spec"],
    unless: [...NEW_ETCD, "repair-members"],
    check: async (run, plan) =>
      assertVotesAllowed(await planVotes(run, listRemoved(run, plan), selectAdded(run, plan))),
  },
  quorumDuringRestart: { on: ["restart"], unless: NEW_ETCD, check: assertRestartsKeepQuorum },
  drains: { on: ["drain"], check: assertDrainsPossible },
  addresses: {
    on: ["reconcile"],
    unless: NEW_ETCD,
    check: (run, { after = run.castle }) => assertAddressesAvailable(run, after.nodes),
  },
  machinesCreatable: {
    on: ["create-machine", "delete-machine", "wipe"],
    check: async (run, plan) => {
      if (!hasEffect(plan.effects, "reconcile", "create-machine")) return;
      await assertHypervisorReady(run, select(run, plan, "delete-machine"), (plan.after ?? run.castle).nodes);
    },
  },
  addressesFree: { on: ["create-machine"], check: assertAddressesNotTaken },
  machinesDeletable: {
    on: ["delete-machine"],
    // With these, the guard above checks the deletion too.
    unless: ["reconcile", "create-machine"],
    check: (run, plan) =>
      askProviders(run, ({ manager }, own) =>
        manager?.assertDeletable(
          own,
          plan.doomed ?? select(own, plan, "delete-machine"),
          plan.returning?.length === 0,
        ),
      ),
  },
  machinesWipeable: {
    on: ["wipe"],
    check: (run, plan) =>
      askProviders(run, ({ manager }, own) => manager?.assertWipeable(own, select(own, plan, "STATE"))),
  },
  dataDisksSurvive: {
    on: ["delete-machine"],
    unless: ["delete-data-disk", "reconcile", "create-machine"],
    check: (run) => askProviders(run, ({ disks }, own) => disks?.assertOutliveMachines(own)),
  },
  disksKeepable: {
    on: ["keep-disk"],
    check: (run, plan) =>
      askProviders(run, ({ disks }, own) => disks?.assertKeepable(own, select(own, plan, "keep-disk"))),
  },
  machinesReusable: {
    on: NEW_ETCD,
    unless: ["delete-machine"],
    check: async (run, { effects }) => hasEffect(effects, "reconcile") && assertMachinesReusable(run),
  },
  machinesStartable: {
    on: ["reconcile", "wipe"],
    unless: ["repair-members"],
    check: (run, plan) =>
      askProviders({ ...run, castle: plan.after ?? run.castle }, ({ manager }, own) =>
        manager?.assertStartable(own, select(own, plan, "start")),
      ),
  },
  machinesRestartable: {
    on: ["restart"],
    check: async (run, plan) => {
      for (const node of select(run, plan, "restart")) await assertMachineRestartable(run, node);
    },
  },
  machinesTaggable: {
    on: ["tag"],
    check: (run, plan) =>
      askProviders(
        { ...run, castle: { ...run.castle, nodes: select(run, plan, "tag") } },
        ({ manager }, own) => manager?.assertTaggable(own),
      ),
  },
  addressesSurvive: {
    on: ["wipe"],
    check: (run, plan) => assertAddressesSurviveWipe(run, select(run, plan, "STATE")),
  },
  versions: { on: ["reconcile"], unless: NEW_ETCD, check: (run) => assertClusterMatches(run) },
  etcdVersion: {
    on: ["create-machine"],
    unless: [...NEW_ETCD, "upgrade"],
    check: (run, { after = run.castle, effects }) =>
      assertEtcdJoinable(run, selectAffected(after.nodes, effects, "create-machine")),
  },
  votersKnown: {
    on: ["delete-machine", "wipe"],
    unless: [...NEW_ETCD, "repair-members"],
    check: (run, plan) =>
      withClusterAccess(run, ({ clients }) =>
        assertVotersKnown(run, clients, select(run, plan, "delete-machine", "wipe")),
      ),
  },
  handEdits: {
    on: ["delete-machine", "wipe", "edit-spec", ...NEW_ETCD],
    check: (run, { effects }) =>
      assertFolderReplaceable(run, { replacesEtcd: hasEffect(effects, ...NEW_ETCD) }),
  },
};

/** The refusals of the guards that the plan's effects select, with the plan's own between the two tables. */
export async function findRefusals(run: CastleRun, plan: ChangePlan): Promise<readonly CastleError[]> {
  const refusals = await runGuards(STATE_GUARDS, run, plan);
  const later = refusals.length > 0 ? [] : await runGuards(CLUSTER_GUARDS, run, plan);
  return [...refusals, ...(plan.refusals ?? []), ...later];
}

/** @throws CastleError lifecycle/handed-over, lifecycle/in-maintenance */
export async function assertPlannable(run: CastleRun, effects: readonly Effect[]): Promise<void> {
  const [refusal] = await runGuards(ACCESS_GUARDS, run, { effects });
  if (refusal !== undefined) throw refusal;
}

function runGuards(guards: Guards, run: CastleRun, plan: ChangePlan): Promise<readonly CastleError[]> {
  const { effects } = plan;
  const selected = Object.values(guards).filter(
    ({ on, unless = [] }) => (on === "any" || hasEffect(effects, ...on)) && !hasEffect(effects, ...unless),
  );
  return collectProblems(
    ...selected.map(
      ({ check }) =>
        () =>
          check(run, plan),
    ),
  );
}

function select(run: CastleRun, { effects }: ChangePlan, ...wanted: readonly (EffectKind | Partition)[]) {
  return selectAffected(run.castle.nodes, effects, ...wanted);
}

/** In the order of their removal, which decides whether etcd keeps its quorum. */
function listRemoved(run: CastleRun, { effects }: ChangePlan): readonly CastleNode[] {
  return [
    ...new Set(effects.flatMap((effect) => select(run, { effects: [effect] }, "delete-machine", "wipe"))),
  ];
}

/** The nodes that join in place of a removed one, or in addition to the existing ones. */
function selectAdded(run: CastleRun, plan: ChangePlan): readonly CastleNode[] {
  const removed = select(run, plan, "delete-machine", "wipe");
  const staying = run.castle.nodes.filter((node) => !removed.includes(node));
  return (plan.after ?? run.castle).nodes.filter(({ name }) => staying.every((node) => node.name !== name));
}

/** Another device may have taken the address of a machine that is gone. */
async function assertAddressesNotTaken(run: CastleRun, plan: ChangePlan): Promise<void> {
  // A plan that moves all nodes has probed their new addresses.
  if (hasEffect(plan.effects, "edit-spec") && hasEffect(plan.effects, "delete-etcd")) return;
  // For a new cluster, the probes run while Terraform plans.
  if (hasEffect(plan.effects, "restore-etcd") || (await run.store.get("talosconfig")) !== undefined)
    await assertAddressesFree(run, select(run, plan, "create-machine"));
}

/** Unhealthy nodes are handled first, so only a member that the plan leaves unhealthy or missing blocks the change. */
async function assertRestartsKeepQuorum(run: CastleRun, plan: ChangePlan): Promise<void> {
  const joining = select(run, plan, "join");
  const planes = select(run, plan, "restart").filter(
    (node) => node.role === "controlplane" && !joining.includes(node),
  );
  if (planes.length === 0) return;
  await withClusterAccess(run, async ({ clients }) => {
    const membership = await readEtcdMembership(run, clients);
    // Without a quorum there is none to lose, and the restart may be the fix.
    if (membership === undefined) return;
    const handled = select(run, plan, "restart", "start", "configure", "join", "delete-machine");
    const revived = new Set(handled.map((node) => findMember(membership, node)?.id));
    const isComplete = controlPlanes(run.castle).every(
      (node) => handled.includes(node) || findMember(membership, node) !== undefined,
    );
    if (isComplete && membership.electorate.voters.every(({ id, healthy }) => healthy || revived.has(id)))
      return;
    for (const node of planes) await assertInterruptible(run, clients, node, `Restarting ${node.name}`);
  });
}

function assertDrainsPossible(run: CastleRun, plan: ChangePlan): Promise<void> {
  const listNames = (isWanted: (effect: Effect) => boolean) =>
    plan.effects.flatMap((effect) => ("node" in effect && isWanted(effect) ? effect.node : []));
  return assertDrainable(run, select(run, plan, "drain"), {
    leaving: listNames((effect) => hasEffect([effect], "delete-machine", "wipe") && isDestructive(effect)),
    returning: listNames(({ kind }) => kind === "create-machine" || kind === "join"),
    stopping: listNames(({ kind }) => kind === "shut-down"),
  });
}

/** A rotation needs every node, so one may be recovered once the other control planes have reached the same phase. */
async function assertRotationAllows(run: CastleRun, plan: ChangePlan): Promise<void> {
  const { effects } = plan;
  const rotation = await readCaRotation(run);
  if (rotation === undefined) return;
  if (hasEffect(effects, "join", ...NEW_ETCD) && !hasEffect(effects, "edit-spec", "upgrade")) {
    const renewed = select(run, plan, "delete-machine", "STATE");
    const nodes = run.castle.nodes.filter((node) => !renewed.includes(node));
    const configs = await readRunningConfigs({ ...run, castle: { ...run.castle, nodes } });
    if (configs.every((config) => isInPhase(config, rotation))) return;
  }
  await assertNoCaRotation(run);
}
