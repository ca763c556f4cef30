import { runStep } from "../../support/journal/step.ts";
import { listPhysical } from "../../spec/metal.ts";
import { NodeClients } from "../../cluster/infrastructure/node-clients.ts";
import { keepAddress } from "../../cluster/infrastructure/physical/keep-address.ts";
import { askProviders } from "../../cluster/infrastructure/providers.ts";
import { failFast } from "../../cluster/up/fail-fast.ts";
import { readCredentials } from "../../clients/talos/talosconfig.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { assessStep } from "../../cluster/infrastructure/quorum/plan.ts";
import type { CastleRun } from "../../cluster/infrastructure/castle-run.ts";
import { changeLedger, clearLedger, releaseLeases } from "../../cluster/infrastructure/ledger/ledger.ts";
import { forgetCastle } from "../../cluster/infrastructure/discovery.ts";
import { readEtcdMembership } from "../../cluster/infrastructure/etcd/membership.ts";
import { waitUntilWiped, type NodeContent, waitForNode, wipeNode } from "../../cluster/node/wipe-node.ts";
import { PowerControl } from "../../cluster/infrastructure/power-control.ts";
import { saveVolumesBeforeWipe } from "../../cluster/backup/restore/external-volumes.ts";
import type { Secret } from "../../support/secret.ts";

/** The outcome for each node, by its name. */
export type ResetOutcome = Readonly<Record<string, (typeof OUTCOMES)[NodeContent]>>;

const OUTCOMES = { ours: "wiped", empty: "was empty", "no machine": "no machine" } as const;

/**
 * Wipes all nodes in parallel and verifies that they are empty. Machines and secrets stay, so that the next `up`
 * creates the same cluster on them. Empty nodes are skipped, so that the next run resumes an interrupted reset.
 * @throws CastleError lifecycle/foreign-node, lifecycle/not-raised, lifecycle/timed-out
 */
export async function reset(original: CastleRun): Promise<ResetOutcome> {
  const talosconfig = await requireTalosconfig(original);
  const { run, all } = failFast(original);
  const { castle, report } = run;
  const clients = new NodeClients(run, readCredentials(talosconfig));
  const power = new PowerControl(run);
  const found = new Map<string, NodeContent>();
  try {
    await runStep(report, { id: "found", title: "All nodes reachable" }, async () => {
      await all(
        ...castle.nodes.map(async (node) => {
          found.set(node.name, await waitForNode({ run, clients, power }, node));
        }),
      );
    });
    await runStep(report, { id: "quorum", title: "etcd members to be removed" }, async () => {
      const membership = await readEtcdMembership(run, clients);
      return {
        detail:
          membership === undefined
            ? "etcd does not respond"
            : assessStep(membership.electorate, { kind: "end" }).reason,
      };
    });
    const ours = castle.nodes.filter(({ name }) => found.get(name) === "ours");
    await all(...ours.map((node) => keepAddress(run, clients, node)));
    await saveVolumesBeforeWipe(run, ours.length > 0);
    await runStep(report, { id: "wipe", title: "All nodes wiped in parallel" }, async () => {
      await all(...ours.map((node) => wipeNode({ run, clients, power }, node)));
      return { detail: ours.length === 0 ? "already empty" : `${ours.length} wiped` };
    });
    await runStep(report, { id: "empty", title: "All nodes verified empty" }, async () => {
      const machines = castle.nodes.filter(({ name }) => found.get(name) !== "no machine");
      await all(...machines.map((node) => waitUntilWiped({ run, clients, power }, node)));
      return { detail: "maintenance mode, no configuration" };
    });
    await askProviders(run, ({ disks }, own) => disks?.detachCsi(own, report));
    await runStep(report, { id: "forget", title: "Nodes removed from discovery" }, () => forgetCastle(run));
  } finally {
    clients.close();
  }
  // The owner of an empty physical machine may give it another address.
  await changeLedger(original.home, (ledger) => releaseLeases(clearLedger(ledger), listPhysical(castle)));
  return Object.fromEntries([...found].map(([name, content]) => [name, OUTCOMES[content]]));
}

/** @throws CastleError lifecycle/not-raised */
export async function requireTalosconfig({ castle, store }: CastleRun): Promise<Secret> {
  const talosconfig = await store.get("talosconfig");
  if (talosconfig !== undefined) return talosconfig;
  throw new CastleError("lifecycle/not-raised", {
    message: `Cluster ${castle.name} has no credentials in ${store.description}, so its nodes cannot be reset`,
    hint: "run castle secrets recover if the store's file was lost; otherwise castle down deletes the machines with their system disks",
  });
}
