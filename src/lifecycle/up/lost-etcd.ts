import { ignoreFailure } from "../../errors/failure.ts";
import { listNodeFolder } from "../../talos/files.ts";
import { readCredentials } from "../../talos/talosconfig.ts";
import { requireAgreement } from "../agreement.ts";
import type { CastleRun } from "../castle-run.ts";
import { readLedger } from "../infrastructure/ledger/ledger.ts";
import { NodeClients } from "../infrastructure/node-clients.ts";

const QUERY_TIMEOUT_MS = 3_000;

/**
 * Call this when no control plane has etcd data. Asks first if the cluster has had some, and castle did not wipe it.
 * @throws CastleError lifecycle/needs-yes
 */
export async function confirmEmptyEtcd(run: CastleRun): Promise<void> {
  const evidence = await findEarlierLife(run);
  if (evidence === undefined) return;
  await requireAgreement(
    run,
    `replace the lost etcd of cluster ${run.castle.name} with an empty one, without the Kubernetes objects that are not in Git: no control plane has etcd data, although ${evidence}`,
    "castle backups lists the backups, and castle restore newest --dry-run shows what one would bring back",
  );
}

async function findEarlierLife(run: CastleRun): Promise<string | undefined> {
  const { castle, home, infrastructure, signal, store } = run;
  const [talosconfig, kubeconfig] = await Promise.all([store.get("talosconfig"), store.get("kubeconfig")]);
  if (talosconfig === undefined || kubeconfig === undefined) return undefined;
  // `castle lab down` removes the machines without updating the ledger.
  if (infrastructure.kind !== "lab" && (await readLedger(home)).vip !== undefined)
    return "the cluster was running and has not been reset or deleted from this folder";
  // Separate clients, because a failed connection to a node that is booting would delay the next one.
  const clients = new NodeClients(run, readCredentials(talosconfig));
  const joined = castle.nodes.map(async (node) => {
    const client = await clients.trusted(node);
    const files = await listNodeFolder(client, "/var/lib/kubelet/pki", {
      signal,
      deadline: QUERY_TIMEOUT_MS,
    }).catch(ignoreFailure);
    return files?.includes("kubelet-client-current.pem") === true ? [node.name] : [];
  });
  const names = (await Promise.all(joined).finally(() => clients.close())).flat();
  return names.length === 0 ? undefined : `${names.join(", ")} had joined the cluster`;
}
