import type { BackupContents } from "../../backup/contents.ts";
import { type Difference, compareKeys } from "../../backup/snapshot/difference.ts";
import { type EtcdHistory, REGISTRY } from "../../backup/snapshot/history.ts";
import { CastleError } from "../../errors/castle-error.ts";
import { ignoreFailure } from "../../errors/failure.ts";
import { abortAfter } from "../../support/abort-after.ts";
import { runStep } from "../../journal/step.ts";
import type { KubernetesApi } from "../../kubernetes/api.ts";
import { isSecretName, type SecretValues } from "../../secrets/store.ts";
import { getVersion } from "../../talos/machine.ts";
import { readCredentials } from "../../talos/talosconfig.ts";
import type { VolumeRestore } from "../../volumes/restore-plan.ts";
import type { CastleRun } from "../castle-run.ts";
import { markRestoreStarted } from "../infrastructure/ledger/unfinished.ts";
import { NodeClients } from "../infrastructure/node-clients.ts";
import { saveCertificates } from "../platform/certificates/saved-certificates.ts";
import { saveClusterKeys } from "../platform/sops-secret.ts";
import { reset } from "../reset/reset.ts";
import { assertMachinesReusable } from "../up/preconditions.ts";
import { up } from "../up/up.ts";
import { openVolumeRepository } from "../volumes/open-repository.ts";
import { readEtcd } from "./read-etcd.ts";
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
    const lost = await findLostSecrets(run, secrets);
    const names = Object.keys(lost);
    // A single call, so that a store that belongs to another cluster rejects all secrets along with the Talos secrets.
    await store.put(lost);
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
  return results;
}

/**
 * The secrets that the store lacks. Those that it has are at least as new as the backup's, such as a certificate that
 * was renewed since.
 */
async function findLostSecrets(
  { store }: Pick<CastleRun, "store">,
  secrets: BackupContents["secrets"],
): Promise<SecretValues> {
  const lost = await Promise.all(
    [...secrets].map(async ([name, secret]) => {
      if (!isSecretName(name)) return [];
      const kept = await store.get(name);
      return kept === undefined || name === "talos-secrets" ? [[name, secret] as const] : [];
    }),
  );
  return Object.fromEntries(lost.flat());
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
