import { ignoreFailure } from "../../support/errors/failure.ts";
import { listNodeFolder } from "../../clients/talos/files.ts";
import { readCredentials } from "../../clients/talos/talosconfig.ts";
import { requireAgreement } from "../infrastructure/agreement.ts";
import type { CastleRun } from "../infrastructure/castle-run.ts";
import { hasEffect } from "../infrastructure/effects.ts";
import { withClusterAccess } from "../infrastructure/cluster-access.ts";
import { readLedger } from "../infrastructure/ledger/ledger.ts";
import { NodeClients } from "../infrastructure/node-clients.ts";
import { runStep } from "../../support/journal/step.ts";
import type { CastleNode } from "../../spec/castle.ts";
import { runsGuestAgent } from "../../clients/talos/guest-agent.ts";
import { restartMachine } from "./restart-machine.ts";

const QUERY_TIMEOUT_MS = 3_000;

/**
 * Call this when no control plane has etcd data. Asks first if the cluster has had some or is to be restored, unless
 * castle wiped it or the agreed plan deletes it.
 * @throws CastleError lifecycle/needs-yes
 */
export async function confirmEmptyEtcd(run: CastleRun): Promise<void> {
  if (hasEffect(run.effects ?? [], "delete-etcd")) return;
  const { awaitedRestore } = await readLedger(run.home);
  if (awaitedRestore !== undefined)
    return requireAgreement(
      run,
      `create an empty cluster, although castle.yaml comes from a backup, which castle restore ${awaitedRestore} brings back`,
      "run that command instead",
    );
  const evidence = await findEarlierLife(run, run.castle.nodes);
  if (evidence === undefined) return;
  await requireAgreement(
    run,
    `replace the lost etcd of cluster ${run.castle.name} with an empty one, without the Kubernetes objects that are not in Git: no control plane has etcd data, although ${evidence}`,
    "castle backup list shows the backups, and castle restore newest --dry-run shows what one would bring back",
  );
}

export interface EmptyEtcdPlan {
  readonly survivors: readonly CastleNode[];
  readonly note: string;
}

/**
 * For the plan of a run in which every control plane is new. Undefined: no etcd has been lost.
 * @param configured the nodes that run with a configuration
 */
export async function planEmptyEtcd(
  run: CastleRun,
  configured: readonly CastleNode[],
): Promise<EmptyEtcdPlan | undefined> {
  const { awaitedRestore } = await readLedger(run.home);
  if (awaitedRestore !== undefined)
    return {
      survivors: [],
      note: `castle.yaml comes from a backup. castle asks before it creates an empty cluster; castle restore ${awaitedRestore} brings back the backup instead.`,
    };
  const evidence = await findEarlierLife(run, configured);
  if (evidence === undefined) return undefined;
  return {
    survivors: await withClusterAccess(run, ({ clients }) => listJoined(clients, configured, run.signal)),
    note: `No control plane has etcd data, although ${evidence}. castle asks before it starts an empty etcd; castle restore newest brings back a backup instead.`,
  };
}

async function findEarlierLife(run: CastleRun, nodes: readonly CastleNode[]): Promise<string | undefined> {
  const { home, infrastructure, signal, store } = run;
  const [talosconfig, kubeconfig] = await Promise.all([store.get("talosconfig"), store.get("kubeconfig")]);
  if (talosconfig === undefined || kubeconfig === undefined) return undefined;
  // `castle lab down` removes the machines without updating the ledger.
  if (infrastructure.lab === undefined && (await readLedger(home)).vip !== undefined)
    return "the cluster was running and has not been reset or deleted from this folder";
  // Separate clients, because a failed connection to a node that is booting would delay the next one.
  const clients = new NodeClients(run, readCredentials(talosconfig));
  const joined = await listJoined(clients, nodes, signal).finally(() => clients.close());
  return joined.length === 0
    ? undefined
    : `${joined.map(({ name }) => name).join(", ")} had joined the cluster`;
}

async function listJoined(
  clients: NodeClients,
  nodes: readonly CastleNode[],
  signal: AbortSignal,
): Promise<readonly CastleNode[]> {
  const joined = nodes.map(async (node) => {
    const call = { signal, deadline: QUERY_TIMEOUT_MS };
    const files = await listNodeFolder(await clients.trusted(node), "/var/lib/kubelet/pki", call).catch(
      ignoreFailure,
    );
    return files?.includes("kubelet-client-current.pem") === true ? [node] : [];
  });
  return (await Promise.all(joined)).flat();
}

/**
 * Restarts the workers that have outlived etcd. Their bridge still has the old pod subnet, so no new pod would start.
 * @param added the nodes that got their first configuration in this run
 */
export async function restartSurvivors(
  run: CastleRun,
  clients: NodeClients,
  added: readonly CastleNode[],
): Promise<void> {
  const { castle, report, signal, timeout } = run;
  const workers = castle.nodes.filter(
    ({ name, role }) => role === "worker" && added.every((node) => node.name !== name),
  );
  const restarts = (await listJoined(clients, workers, signal)).map((node) =>
    runStep(
      report,
      { id: `survivor-${node.name}`, title: `${node.name}: restart for the new etcd` },
      async () => {
        await restartMachine(run, clients, node, {
          timeout,
          guestAgent: (await runsGuestAgent(await clients.trusted(node), { signal })) || undefined,
        });
      },
    ),
  );
  await Promise.all(restarts);
}
