import { CastleError } from "../../support/errors/castle-error.ts";
import { runStep } from "../../support/journal/step.ts";
import type { CastleRun } from "../../cluster/infrastructure/castle-run.ts";
import { affectNodes } from "../../cluster/infrastructure/effects.ts";
import { recordHandover } from "../../cluster/infrastructure/adopted-machines.ts";
import { markCompleted } from "../../cluster/infrastructure/ledger/unfinished.ts";
import { listMachines } from "../../cluster/infrastructure/machines.ts";
import { NodeClients } from "../../cluster/infrastructure/node-clients.ts";
import { readPowers } from "../../cluster/infrastructure/power-control.ts";
import { askProviders, selectNodes } from "../../cluster/infrastructure/providers.ts";
import type { ChangePlan } from "../../cluster/plan/change-plan.ts";
import { ensureIdentity, getNodeConfig, type CastleIdentity } from "../../cluster/node/identity.ts";
import { planNodeChange } from "../../cluster/node/node-change.ts";
import { saveKubeconfig, saveTalosconfig } from "../../cluster/up/talos-phases.ts";
import type { MachineMark } from "../../clients/machines/provider.ts";
import { listAdopted } from "../../spec/adoption.ts";
import type { CastleNode } from "../../spec/castle.ts";
import { listVirtual } from "../../spec/metal.ts";
import { Secret } from "../../support/secret.ts";
import { readSavedMarks } from "./saved-marks.ts";

interface TakeOverPlan extends ChangePlan {
  /** Those that `castle leave` has removed. */
  readonly marks: readonly MachineMark[];
  /** The other nodes that are not marked as the cluster's. */
  readonly unmarked: readonly CastleNode[];
}

/** @throws CastleError lifecycle/not-adoptable */
export async function planTakeOver(run: CastleRun): Promise<TakeOverPlan> {
  const [marked, marks, powers] = await Promise.all([
    listMachines(run),
    readSavedMarks(run),
    readPowers(run, run.castle.nodes),
  ]);
  const unknown = run.castle.nodes.filter(
    (node) =>
      powers?.get(node.name) !== "missing" && [...marked, ...marks].every(({ vmid }) => vmid !== node.vmid),
  );
  const created = listVirtual({ nodes: unknown }).filter(({ adopted }) => adopted === undefined);
  if (created.length > 0 && listAdopted(run.castle).length === 0) {
    throw new CastleError("lifecycle/not-adoptable", {
      message: `castle has no record of the tags that were removed from ${created.map(({ name }) => name).join(", ")}`,
      hint: "run castle adopt in an empty folder",
    });
  }
  const unmarked = listAdopted({ nodes: unknown });
  if (unmarked.length > 0) {
    await runStep(run.report, { id: "compare", title: "castle.yaml matches the running nodes" }, () =>
      withIdentity(run, (identity, clients) =>
        Promise.all(
          unmarked.map((node) => assertDescribed(run, clients, node, getNodeConfig(identity, node))),
        ),
      ),
    );
  }
  return { effects: affectNodes("tag", [...marks, ...listVirtual({ nodes: unmarked })]), marks, unmarked };
}

/**
 * Marks the machines as the cluster's, and saves the credentials for them. No node is changed, and a second run only
 * does what is missing.
 * @throws CastleError infra/foreign-machine
 */
export async function takeOver(run: CastleRun, { marks, unmarked }: TakeOverPlan): Promise<void> {
  await runStep(run.report, { id: "machines", title: "Machines tagged" }, async () => {
    await askProviders(run, async (provider, own) => {
      await provider.manager?.restoreMarks(own, marks);
      await provider.manager?.adopt(own, await selectNodes(run, provider, unmarked));
      await provider.manager?.record(own, run.report);
    });
    const names = [...marks, ...listVirtual({ nodes: unmarked })].map(({ name }) => name);
    return { detail: names.join(", ") || "no changes" };
  });
  // A cluster that castle has managed before may be off, or in the middle of another operation.
  if ((await run.store.get("kubeconfig")) === undefined) {
    await markCompleted(run);
    await withIdentity(run, async (identity, clients) => {
      await saveTalosconfig(run, identity);
      await saveKubeconfig(run, clients);
    });
  }
  await recordHandover(run, false);
}

async function withIdentity(
  run: CastleRun,
  work: (identity: CastleIdentity, clients: NodeClients) => Promise<unknown>,
): Promise<void> {
  const identity = await ensureIdentity(run);
  const clients = new NodeClients(run, identity.credentials);
  await work(identity, clients).finally(() => clients.close());
}

/** Also shows that this machine reaches the node directly. */
async function assertDescribed(
  run: CastleRun,
  clients: NodeClients,
  node: CastleNode,
  config: Secret,
): Promise<void> {
  const { differences } = await planNodeChange(run, clients, node, { config });
  if (differences.length === 0) return;
  throw new CastleError("lifecycle/not-adoptable", {
    message: `${node.name} does not run the configuration in castle.yaml: ${differences.map(({ path }) => path).join(", ")} differ`,
    hint: "if a change is staged on the node, restart it or revert that change; otherwise run castle adopt in an empty folder",
  });
}
