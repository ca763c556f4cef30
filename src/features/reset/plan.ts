import { openGuest } from "../../cluster/infrastructure/guest.ts";
import type { Castle, CastleNode } from "../../spec/castle.ts";
import type { CastleRun } from "../../cluster/infrastructure/castle-run.ts";
import { affectNodes, listWipes } from "../../cluster/infrastructure/effects.ts";
import { type ClusterAccess, withClusterAccess } from "../../cluster/infrastructure/cluster-access.ts";
import { requireTalosconfig } from "./reset.ts";
import { foreignNodeError } from "../../cluster/node/wipe-node.ts";
import { listCreations } from "../../cluster/up/effects.ts";
import { planVotesLost } from "../../cluster/node/votes.ts";
import { NO_CHANGES, type NodeChangePlan, planMachine } from "../../cluster/plan/node-change-plan.ts";

/** The plan of `castle reset` for nodes that cannot be queried. */
export function planFullWipe(castle: Castle): NodeChangePlan {
  return {
    ...NO_CHANGES,
    effects: [...listWipes(castle.nodes), { kind: "delete-etcd" }],
    question: describeWipe(castle),
    machines: castle.nodes.map(planMachine("wiped")),
    notes: [
      "All data in etcd is lost, and the nodes' system disks are wiped; secrets and certificates remain in the secret store.",
    ],
  };
}

export function describeWipe({ name, nodes }: Castle): string {
  return `wipe all ${nodes.length} nodes of cluster ${name}`;
}

/** The plan of `castle reset`. */
export async function planReset(run: CastleRun): Promise<NodeChangePlan> {
  const { castle } = run;
  await requireTalosconfig(run);
  return withClusterAccess(run, async (access) => {
    const [states, votes] = await Promise.all([
      Promise.all(castle.nodes.map((node) => readState(run, access, node))),
      planVotesLost(run, access),
    ]);
    const select = (...wanted: typeof states) =>
      castle.nodes.filter((_, index) => wanted.some((state) => state === states[index]));
    const wiped = select("ours", "silent", "stopped");
    const full = planFullWipe(castle);
    return {
      ...full,
      effects: [...affectNodes("start", select("stopped")), ...listWipes(wiped), { kind: "delete-etcd" }],
      refusals: select("stranger").map(foreignNodeError),
      notes: [
        ...(full.notes ?? []),
        ...select("silent").map(({ name }) => `${name} does not respond; no node is wiped until it does.`),
      ],
      machines: select("ours", "silent", "stopped", "new").map((node) =>
        planMachine(wiped.includes(node) ? "wiped" : "empty already")(node),
      ),
      votes,
    };
  });
}

/** A cluster that was never created has nothing to wipe. */
export async function planWipeIfCreated(run: CastleRun): Promise<NodeChangePlan> {
  if ((await run.store.get("talosconfig")) !== undefined) return planReset(run);
  return { ...NO_CHANGES, effects: [{ kind: "delete-etcd" }], machines: [] };
}

/** The plan of `castle rebuild`, which abandons any interrupted operation. */
export function planRebuild(castle: Castle, wipe: NodeChangePlan, hasNewSecrets: boolean): NodeChangePlan {
  const missing = castle.nodes.filter((node) => wipe.machines.every(({ name }) => name !== node.name));
  return {
    ...wipe,
    effects: [...wipe.effects, ...listCreations(missing), ...affectNodes("join", castle.nodes)],
    question: `${describeWipe(castle)} and recreate it${hasNewSecrets ? " with new secrets" : ""}`,
    finishes: () => true,
    machines: castle.nodes.map(planMachine("made anew")),
  };
}

async function readState({ signal }: CastleRun, { clients, power }: ClusterAccess, node: CastleNode) {
  const state = await power.state(node);
  if (state === "missing" || state === "stopped") return state;
  return (await openGuest({ signal }, clients, node)).readOwnership();
}
