import type { BackupContents } from "../../../formats/backup/contents.ts";
import { type Difference, compareRestored } from "../../../clients/etcd/difference.ts";
import { runStep } from "../../../support/journal/step.ts";
import { controlPlanes } from "../../../spec/control-planes.ts";
import type { Secret } from "../../../support/secret.ts";
import type { CastleRun } from "../../../cluster/infrastructure/castle-run.ts";
import { PhysicalInstaller } from "../../../cluster/infrastructure/physical/installer.ts";
import { bootstrapOnce } from "../../../cluster/node/bootstrap.ts";
import { configureNode } from "../../../cluster/up/configure-node.ts";
import { JoinQueue } from "../../../cluster/up/join-queue.ts";
import { getNodeConfig, ensureIdentity } from "../../../cluster/node/identity.ts";
import { localKubeconfig } from "../../../cluster/infrastructure/client-config.ts";
import { waitForApi, fetchKubeconfig } from "../../../cluster/up/kubernetes.ts";
import { ensureMachines } from "../../../cluster/infrastructure/machines.ts";
import { NodeClients } from "../../../cluster/infrastructure/node-clients.ts";
import { waitForVoters } from "../../../cluster/node/etcd-voters.ts";
import { parseHistory, readEtcd } from "../../../cluster/backup/take/read-etcd.ts";
import { type ServedObjects, listServedObjects, waitUntilReady } from "./served-objects.ts";
import { toSecretValues } from "./throwaway-castle.ts";

export interface ObjectsVerification {
  /** The difference between etcd's keys in the backup and after the restore. */
  readonly difference: Difference;
  /** The objects that the API serves from them. */
  readonly served: ServedObjects;
}

/**
 * Restores a backup into the run's throwaway cluster, from nothing but the backup itself, and compares the two. The
 * nodes need not be Ready for that, because the API server alone serves the objects.
 */
export async function verifyObjects(
  original: CastleRun,
  backup: BackupContents,
): Promise<ObjectsVerification> {
  const run = { ...original, snapshot: backup.snapshot };
  const { castle, report, store } = run;
  await store.put(toSecretValues(backup.secrets));
  const { clients, access } = await startControlPlane(run);
  try {
    const before = parseHistory(backup.snapshot, castle.name);
    const difference = await runStep(
      report,
      { id: "compare", title: "Objects compared with the backup" },
      async () => {
        const { history } = await readEtcd(castle, clients, run.signal);
        const found = compareRestored(before, history);
        const differing = found.missing.length + found.changed.length + found.added.length;
        return {
          ...found,
          detail: `${found.same} identical, ${differing} different`,
          incomplete: differing > 0,
        };
      },
    );
    const served = await runStep(report, { id: "served", title: "Objects served by the API" }, async () => {
      const { history } = await readEtcd(castle, clients, run.signal);
      const listed = await listServedObjects(access, history.keysAt(), run.signal);
      // An object that was deleted while the lists were read is not missing.
      const current =
        listed.unseen.length === 0
          ? undefined
          : (await readEtcd(castle, clients, run.signal)).history.keysAt();
      const found = { ...listed, unseen: listed.unseen.filter((key) => current?.has(key) ?? true) };
      return {
        ...found,
        detail: `${found.objects} objects of ${found.kinds} kinds`,
        incomplete: found.refused.length + found.unseen.length > 0,
      };
    });
    return { difference, served };
  } finally {
    clients.close();
  }
}

async function startControlPlane(run: CastleRun): Promise<{ clients: NodeClients; access: Secret }> {
  const { castle, report } = run;
  const identity = ensureIdentity(run);
  await runStep(report, { id: "machines", title: "Temporary cluster" }, () => ensureMachines(run, identity));
  const { configs, credentials } = await identity;
  const clients = new NodeClients(run, credentials);
  try {
    await runStep(report, { id: "recover", title: "etcd restored from the snapshot" }, async () => {
      const joinQueue = new JoinQueue(run, clients);
      for (const node of controlPlanes(castle)) {
        await configureNode(
          { run, clients, installer: new PhysicalInstaller(run), joinQueue },
          node,
          getNodeConfig({ configs }, node),
        );
      }
      await bootstrapOnce(run, clients, true);
      return waitForVoters(run, clients);
    });
    const access = await localKubeconfig(run, await fetchKubeconfig(run, clients));
    await runStep(report, { id: "api", title: "Kubernetes API on the restored etcd" }, async () => {
      await waitForApi(run);
      await waitUntilReady(access, run.signal);
      return undefined;
    });
    return { clients, access };
  } catch (error) {
    clients.close();
    throw error;
  }
}
