import { ignoreFailure, isFailure } from "../../support/errors/failure.ts";
import { Nodes } from "../../clients/kubernetes/model/core.ts";
import { list } from "../../clients/kubernetes/model/read.ts";
import type { CastleRun } from "../infrastructure/castle-run.ts";
import { type Effect, hasEffect, isDestructive, selectAffected } from "../infrastructure/effects.ts";
import { withClusterAccess } from "../infrastructure/cluster-access.ts";
import { askProviders } from "../infrastructure/providers.ts";
import { groupByText, listNodeDifferences } from "../node/node-differences.ts";
import { runForCastle } from "../node/spec-edit.ts";
import type { ChangePlan } from "../plan/change-plan.ts";
import { getNodeConfig } from "../node/identity.ts";
import { listAdopted, withNewMachines } from "../../spec/adoption.ts";
import type { Castle, CastleNode } from "../../spec/castle.ts";
import { Secret } from "../../support/secret.ts";
import { normalizeConfig } from "../../clients/talos/adopted-config.ts";
import { renderConfigs } from "../../clients/talos/config.ts";
import { readNodeState } from "../../clients/talos/node-state.ts";

/** Milliseconds. A node is often replaced because it does not respond. */
const READ_TIMEOUT_MS = 10_000;

interface Pair {
  readonly node: CastleNode;
  /** The same node before the change, or the sibling of an added one. */
  readonly old: CastleNode;
  readonly keepsMachine: boolean;
}

interface Differences {
  readonly notes: readonly string[];
  readonly effects: readonly Effect[];
}

/** What the nodes that a plan creates would not have in common with those that they replace or join. */
export async function findDifferences(run: CastleRun, plan: ChangePlan): Promise<Differences> {
  const { effects, after = run.castle } = plan;
  const names = selectAffected(after.nodes, effects, "create-machine").map(({ name }) => name);
  const castle = withNewMachines(after, names);
  const leaving = selectAffected(run.castle.nodes, effects, "delete-machine", "STATE");
  const joining = selectAffected(castle.nodes, effects, "create-machine", "join");
  const siblings = listAdopted(run.castle).filter((one) => joining.every(({ name }) => name !== one.name));
  const pairs = joining.flatMap((node): Pair[] => {
    const same = leaving.find(({ name }) => name === node.name);
    // With castle's defaults, these plans differ in what they were asked to change.
    if (
      same !== undefined &&
      !node.adopted &&
      hasEffect(effects, "edit-spec", "upgrade", "delete-etcd", "restore-etcd")
    )
      return [];
    const old =
      same ??
      siblings.find(({ name, role }) => (node.adopted ? name === node.adopted.like : role === node.role));
    return old === undefined
      ? []
      : [{ node, old, keepsMachine: same !== undefined && !names.includes(node.name) }];
  });
  const gone = listAdopted({ nodes: joining }).filter((node) => pairs.every((pair) => pair.node !== node));
  const created = joining.filter(({ name }) => names.includes(name));
  const [ofNodes, ofMachines, ofDisks] = await Promise.all([
    pairs.length === 0
      ? []
      : compareNodes(run, castle, pairs).catch((error: unknown) => explain(pairs, error)),
    compareMachines(run, castle, plan),
    created.length === 0 ? [] : describeLostDisks(runForCastle(run, { castle }), leaving),
  ]);
  const unread = gone.map(
    ({ name }): Finding => [
      name,
      "the old node is gone, so the new one gets only what castle.yaml records of it",
    ],
  );
  return { ...ofMachines, notes: [...groupByText([...ofNodes, ...unread]), ...ofMachines.notes, ...ofDisks] };
}

/** The part that the hypervisor knows. After `down`, the next `up` creates the machines. */
async function compareMachines(
  run: CastleRun,
  castle: Castle,
  { effects, doomed }: ChangePlan,
): Promise<Differences> {
  const leaving = doomed
    ? run.castle.nodes.filter((node) => doomed.some(({ vmid }) => vmid === node.vmid))
    : selectAffected(run.castle.nodes, effects, "delete-machine");
  const created = selectAffected(castle.nodes, effects, "create-machine");
  const isLeaving = (node: string) => leaving.some(({ name }) => name === node);
  const nodes = castle.nodes.filter((node) => created.includes(node) || isLeaving(node.name));
  if (nodes.length + (doomed ?? leaving).length === 0) return { notes: [], effects: [] };
  const answers = await askProviders(runForCastle(run, { castle }), async ({ manager }, own) =>
    manager === undefined ? [] : [await manager.describeDifferences(own, nodes, doomed ?? leaving)],
  ).catch((error: unknown) => {
    if (!isFailure(error)) throw error;
    return [{ notes: [`It is unknown what new machines would lack: ${error.message}`], losses: [] }];
  });
  // `up` needs no consent for a machine that is gone already, and an upgrade none for its spare worker.
  const lasting = effects.filter((effect) => isDestructive(effect) || effect.kind === "create-machine");
  const asked = selectAffected(leaving, lasting, "delete-machine", "create-machine");
  const losses = answers
    .flatMap((one) => one.losses)
    .filter(({ node }) => (doomed ? isLeaving(node) : asked.some(({ name }) => name === node)));
  return {
    notes: answers.flatMap(({ notes }) => notes),
    effects: losses.map((loss) => ({ kind: "lose-membership", ...loss })),
  };
}

function describeLostDisks(run: CastleRun, replaced: readonly CastleNode[]): Promise<readonly string[]> {
  return askProviders(run, ({ disks }, own) => disks?.describeLost(own, replaced)).catch((error: unknown) => {
    if (!isFailure(error)) throw error;
    return [`It is unknown whether data disks were lost: ${error.message}`];
  });
}

type Finding = readonly [node: string, text: string];

/** Reports a comparison that failed, but only for adopted nodes: castle.yaml describes the others completely. */
function explain(pairs: readonly Pair[], error: unknown): readonly Finding[] {
  if (!isFailure(error)) throw error;
  return pairs
    .filter(({ node, old }) => (node.adopted ?? old.adopted) !== undefined)
    .map(({ node }) => [node.name, `it is unknown what the new node would lack: ${error.message}`]);
}

function compareNodes(run: CastleRun, castle: Castle, pairs: readonly Pair[]): Promise<readonly Finding[]> {
  const { store, signal } = run;
  const tool = { path: run.programs.talosctl, folder: run.home.talos, signal };
  return withClusterAccess(run, async ({ clients, api }) => {
    const [bundle, diskKey] = await Promise.all([store.get("talos-secrets"), store.get("disk-key")]);
    // A guard refuses without them.
    if (bundle === undefined) return [];
    const [configs, objects] = await Promise.all([
      renderConfigs(tool, castle, run.infrastructure.nodes, {
        bundle,
        diskKey: diskKey ?? new Secret("not created yet"),
      }),
      api && list(api, Nodes, { signal }).catch(ignoreFailure),
    ]);
    const compare = async ({ node, old, keepsMachine }: Pair): Promise<readonly Finding[]> => {
      const read = await readNodeState(await clients.trusted(old), { signal, deadline: READ_TIMEOUT_MS });
      const state = { ...read, config: new Secret(await normalizeConfig(tool, read.config.reveal())) };
      const object = objects?.find(({ metadata }) => metadata.name === old.name);
      const config = getNodeConfig({ configs }, node);
      const subject = old.name === node.name ? "the new node" : `unlike ${old.name}, it`;
      const phrases = [
        ...(old.adopted && !node.adopted
          ? [`would have castle's defaults; to inherit instead, set adopted.nodes.${node.name}.like`]
          : []),
        ...listNodeDifferences({ node: old, state, object }, { castle, node, config, keepsMachine }),
        ...(objects === undefined && old.adopted
          ? ["may lack labels and taints, which Kubernetes does not list now"]
          : []),
      ];
      return phrases.map((phrase) => [node.name, `${subject} ${phrase}`]);
    };
    return (
      await Promise.all(pairs.map((pair) => compare(pair).catch((error: unknown) => explain([pair], error))))
    ).flat();
  });
}
