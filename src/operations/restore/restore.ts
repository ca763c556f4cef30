import type { BackupContents } from "../../backup/contents.ts";
import { findRotated } from "../../backup/restorable.ts";
import { type Difference, compareKeys } from "../../backup/snapshot/difference.ts";
import { type EtcdHistory, REGISTRY } from "../../backup/snapshot/history.ts";
import { CastleError } from "../../errors/castle-error.ts";
import { ignoreFailure } from "../../errors/failure.ts";
import { setClientAuthority } from "../../kubernetes/api-clients.ts";
import { abortAfter } from "../../support/abort-after.ts";
import { runStep } from "../../journal/step.ts";
import { KubernetesApi } from "../../kubernetes/api.ts";
import { isSecretName } from "../../secrets/store.ts";
import { getVersion } from "../../talos/machine.ts";
import { readCredentials } from "../../talos/talosconfig.ts";
import type { VolumeRestore } from "../../volumes/restore-plan.ts";
import type { CastleRun } from "../../lifecycle/castle-run.ts";
import { localKubeconfig } from "../../lifecycle/infrastructure/client-config.ts";
import { withApiRetry } from "../../lifecycle/infrastructure/cluster-access.ts";
import { markRestoreStarted } from "../../lifecycle/infrastructure/ledger/unfinished.ts";
import { NodeClients } from "../../lifecycle/infrastructure/node-clients.ts";
import { parseClientCertificate } from "../../lifecycle/infrastructure/saved-credentials.ts";
import { saveCertificates } from "../../lifecycle/platform/certificates/saved-certificates.ts";
import { saveClusterKeys } from "../../lifecycle/platform/sops-secret.ts";
import { reset } from "../../lifecycle/reset/reset.ts";
import { assertMachinesReusable } from "../../lifecycle/up/preconditions.ts";
import { up } from "../../lifecycle/up/up.ts";
import { openVolumeRepository } from "../../lifecycle/volumes/open-repository.ts";
import { readEtcd } from "../../lifecycle/backup/read-etcd.ts";
import { restoreDisks, type VolumesToRestore } from "./restore-disks.ts";

/**
 * Restores the cluster from a backup: restores the secrets, wipes every node, and starts them with etcd from the
 * snapshot. An interrupted restore starts over with the wipe, so that no half-restored node is used. Until etcd and the
 * disks have their data, a marker in the secret store keeps `castle up` from starting empty. The caller has checked
 * that the backup is complete and fits the cluster.
 * @param backup the arguments of `castle restore` that repeat this restore
 */
export async function restore(
  run: CastleRun,
  { secrets, snapshot }: BackupContents,
  backup: string,
  volumes?: VolumesToRestore,
): Promise<readonly VolumeRestore[]> {
  const { report, store } = run;
  await assertMachinesReusable(run);
  const reachable = volumes && {
    ...volumes,
    repository: await openVolumeRepository(run, volumes.repository.storage, volumes.repository.key),
  };
  await runStep(report, { id: "secrets", title: "Secrets from the backup" }, async () => {
    const names = await restoreSecrets(run, secrets);
    return {
      detail: names.length === 0 ? `${store.description} already has them` : `${names.length} restored`,
    };
  });
  await Promise.all([saveCertificates(run), saveClusterKeys(run)]);
  await markRestoreStarted(run, backup, volumes && { volumes: true });
  await reset(run);
  let results: readonly VolumeRestore[] = [];
  // If another step of `up` fails, the transfers must not outlive the cluster's lock.
  const ended = new AbortController();
  const signal = AbortSignal.any([run.signal, ended.signal]);
  const restoreVolumes =
    reachable &&
    (async (api: KubernetesApi) => {
      results = await restoreDisks({ ...run, signal }, api, reachable, `castle restore ${backup}`);
      await markRestoreStarted(run, backup);
    });
  await up({ ...run, snapshot, isRestore: true, restoreVolumes }).finally(() => ended.abort());
  await dropFormerAuthorities(run);
  return results;
}

/** The secrets that change with a CA. */
const ROTATED_NAMES = ["ca-rotation", "talosconfig", "kubeconfig"] as const;

/**
 * Writes the secrets that the store lacks. Those that it has are at least as new as the backup's, such as a renewed
 * certificate or a rotated CA, unless the backup shows that the store has missed a rotation.
 * @returns their names
 */
export async function restoreSecrets(
  { store }: Pick<CastleRun, "store">,
  secrets: BackupContents["secrets"],
): Promise<readonly string[]> {
  const rotated = await findRotated(store, secrets);
  // Before the bundle, which is what tells the next run that these are outdated.
  if (rotated === "backup")
    await store.put(Object.fromEntries(ROTATED_NAMES.map((name) => [name, secrets.get(name)])));
  const lost = await Promise.all(
    [...secrets].map(async ([name, secret]) => {
      if (!isSecretName(name)) return [];
      const isDue = name === "talos-secrets" ? rotated !== "store" : (await store.get(name)) === undefined;
      return isDue ? [[name, secret] as const] : [];
    }),
  );
  // A single call, so that a store that belongs to another cluster rejects all secrets along with the Talos secrets.
  await store.put(Object.fromEntries(lost.flat()));
  return lost.flat().map(([name]) => name);
}

/** The restored etcd may list a Kubernetes CA that has been rotated since. */
async function dropFormerAuthorities(run: CastleRun): Promise<void> {
  const { store, signal } = run;
  const [rotation, kubeconfig] = await Promise.all([store.get("ca-rotation"), store.get("kubeconfig")]);
  if (rotation === undefined || kubeconfig === undefined) return;
  const { authority } = parseClientCertificate("kubeconfig", kubeconfig);
  const api = new KubernetesApi(await localKubeconfig(run, kubeconfig));
  await withApiRetry(run, () => setClientAuthority(api, authority, signal)).finally(() => api.close());
}

/** Milliseconds for a node that may no longer exist to report its version. */
const VERSION_TIMEOUT_MS = 2_000;

/** The Talos versions of the nodes that respond. Uses the backup's credentials if the secret store was lost. */
export async function readInstalledTalos(
  run: Pick<CastleRun, "castle" | "infrastructure" | "store" | "signal">,
  { secrets }: Pick<BackupContents, "secrets">,
): Promise<readonly { readonly node: string; readonly talos: string }[]> {
  const talosconfig = (await run.store.get("talosconfig")) ?? secrets.get("talosconfig");
  if (talosconfig === undefined) return [];
  const clients = new NodeClients(run, readCredentials(talosconfig));
  const settings = { signal: run.signal, deadline: VERSION_TIMEOUT_MS };
  const versions = await Promise.all(
    run.castle.nodes.map(async (node) => {
      const version = await getVersion(await clients.trusted(node), settings).catch(ignoreFailure);
      return version === undefined ? [] : [{ node: node.name, talos: version.talos }];
    }),
  ).finally(() => clients.close());
  return versions.flat();
}

/** What a restore loses, object by object if the cluster's etcd can still be read. */
export type DataLoss =
  | {
      readonly kind: "counted";
      /** Created since the backup; the restore deletes them. */
      readonly made: readonly string[];
      /** Changed since the backup; the restore reverts them. */
      readonly changed: readonly string[];
      /** Deleted since the backup; the restore recreates them. */
      readonly deleted: readonly string[];
    }
  | { readonly kind: "unknown"; readonly reason: string };

/** Milliseconds for reading the etcd of a cluster that may be dead. */
const READ_TIMEOUT_MS = 20_000;

/** @throws CastleError command/interrupted */
export async function findDataLoss(
  run: Pick<CastleRun, "castle" | "infrastructure" | "store" | "signal">,
  backup: EtcdHistory,
): Promise<DataLoss> {
  const talosconfig = await run.store.get("talosconfig");
  if (talosconfig === undefined) {
    return { kind: "unknown", reason: `${run.store.description} has no credentials for the cluster` };
  }
  const clients = new NodeClients(run, readCredentials(talosconfig));
  try {
    const { history } = await readEtcd(run.castle, clients, abortAfter(run.signal, READ_TIMEOUT_MS));
    return toDataLoss(compareKeys(backup.keysAt(), history.keysAt()));
  } catch (error) {
    if (!(error instanceof CastleError) || run.signal.aborted) throw error;
    return { kind: "unknown", reason: error.message };
  } finally {
    clients.close();
  }
}

function toDataLoss({ added, changed, missing }: Difference): DataLoss {
  return {
    kind: "counted",
    made: objectNames(added),
    changed: objectNames(changed),
    deleted: objectNames(missing),
  };
}

/** Objects that a cluster rewrites all the time: losing them does no harm. */
const TRANSIENT_OBJECTS =
  /^\/registry\/(?:events|leases|masterleases|ranges|minions|csinodes|endpointslices|services\/endpoints|certificatesigningrequests|apiregistration\.k8s\.io)\//;

/** /registry/configmaps/default/canary → configmaps/default/canary */
function objectNames(keys: readonly string[]): readonly string[] {
  return keys.filter((key) => !TRANSIENT_OBJECTS.test(key)).map((key) => key.slice(REGISTRY.length));
}
