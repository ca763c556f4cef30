import { CastleError } from "../../errors/castle-error.ts";
import { runStep } from "../../journal/step.ts";
import { listAdopted } from "../../spec/adoption.ts";
import type { CastleNode } from "../../spec/castle.ts";
import { Secret } from "../../support/secret.ts";
import type { CastleRun } from "../../lifecycle/castle-run.ts";
import { recordHandover } from "../../lifecycle/infrastructure/adopted-machines.ts";
import { markCompleted } from "../../lifecycle/infrastructure/ledger/unfinished.ts";
import { listMachines } from "../../lifecycle/infrastructure/machines.ts";
import { NodeClients } from "../../lifecycle/infrastructure/node-clients.ts";
import { askProviders, selectNodes } from "../../lifecycle/infrastructure/providers.ts";
import { ensureIdentity, getNodeConfig } from "../../lifecycle/up/identity.ts";
import { planNodeChange } from "../../lifecycle/up/node-change.ts";
import { saveKubeconfig, saveTalosconfig } from "../../lifecycle/up/talos-phases.ts";

/**
 * Marks the machines as the cluster's, and saves the credentials for them. No node is changed, and a second run only
 * does what is missing.
 * @throws CastleError lifecycle/not-adoptable, infra/foreign-machine
 */
export async function takeOver(run: CastleRun): Promise<void> {
  const identity = await ensureIdentity(run);
  const clients = new NodeClients(run, identity.credentials);
  try {
    const marked = await listMachines(run);
    const unmarked = listAdopted(run.castle).filter(
      (node) => node.metal !== undefined || marked.every(({ vmid }) => vmid !== node.vmid),
    );
    await runStep(run.report, { id: "compare", title: "castle.yaml matches the running nodes" }, async () => {
      await Promise.all(
        unmarked.map((node) => assertDescribed(run, clients, node, getNodeConfig(identity, node))),
      );
      return undefined;
    });
    await runStep(run.report, { id: "machines", title: "Machines tagged" }, async () => {
      await askProviders(run, async (provider, own) =>
        provider.manager?.adopt(own, await selectNodes(run, provider, unmarked)),
      );
      return {
        detail:
          unmarked
            .filter(({ metal }) => !metal)
            .map(({ name }) => name)
            .join(", ") || "no changes",
      };
    });
    await saveTalosconfig(run, identity);
    await saveKubeconfig(run, clients);
    await markCompleted(run);
    await recordHandover(run, false);
  } finally {
    clients.close();
  }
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
