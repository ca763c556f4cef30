import { CastleError, type HintedMessage } from "../../../support/errors/castle-error.ts";
import { formerName } from "../../../formats/secrets/names.ts";
import type { SecretStore } from "../../../clients/secrets/store.ts";
import type { Castle } from "../../../spec/castle.ts";
import { minorOf, runsKubernetes } from "../../../spec/versions.ts";
import { type ClusterIdentity, clusterIdentity } from "../../../clients/talos/cluster-identity.ts";
import type { BackupContents, Manifest } from "../../../formats/backup/contents.ts";
import { DAY_MS } from "../../../support/units.ts";

/** The age at which a restore requires --allow-old. */
const MAX_AGE_DAYS = 7;

export interface RestoreCandidate {
  /** The name used in error messages. */
  readonly name: string;
  readonly manifest: Manifest;
  /** The cluster that the backup's own secrets belong to. */
  readonly identity: ClusterIdentity;
}

export interface RestoreTarget {
  readonly castle: Castle;
  /** The cluster in castle.yaml; undefined if there is no state for it, as in an empty home folder. */
  readonly known: ClusterIdentity | undefined;
  /** A clause, if the cluster has a newer backup. */
  readonly newer: string | undefined;
  readonly now: Date;
  readonly allowOld: boolean;
}

/**
 * Checks that an intact backup may be restored to this cluster. Runs before anything is changed.
 * @throws CastleError backup/foreign, backup/version, backup/old
 */
export function assertRestorable(backup: RestoreCandidate, target: RestoreTarget): void {
  assertSameCastle(backup, target);
  assertSameVersions(backup, target);
  if (!target.allowOld) assertRecent(backup, target);
}

function assertSameCastle(
  { name, manifest, identity }: RestoreCandidate,
  { castle, known }: RestoreTarget,
): void {
  const who = `cluster ${castle.name}`;
  const foreignError = (why: string) =>
    new CastleError("backup/foreign", {
      message: `${name} is not a backup of ${who}: ${why}`,
      hint: `castle backup list shows this cluster's backups; use -f FILE for another cluster${manifest.castle === castle.name ? '. If the cluster has new secrets since, see "Go back to earlier cluster secrets" in docs/tasks/recover-secrets.md' : ""}`,
      details: { castle: manifest.castle, cluster: manifest.cluster },
    });
  if (manifest.castle !== castle.name) throw foreignError(`it belongs to cluster ${manifest.castle}`);
  if (identity.id !== manifest.cluster || identity.authority !== manifest.authority) {
    throw foreignError("its secrets do not belong to the cluster in its manifest");
  }
  if (known === undefined) return;
  if (known.id !== manifest.cluster || known.authority !== manifest.authority) {
    throw foreignError(
      `it belongs to another cluster with the same name (ID ${manifest.cluster}, expected ${known.id})`,
    );
  }
}

function assertSameVersions({ name, manifest }: RestoreCandidate, { castle }: RestoreTarget): void {
  const differing = [
    { what: "Talos", key: "talos", had: manifest.talos, has: castle.talos.version },
    { what: "Kubernetes", key: "kubernetes", had: manifest.kubernetes, has: castle.kubernetes.version },
  ].filter(({ had, has }) => had !== has);
  if (differing.length === 0) return;
  throw new CastleError("backup/version", {
    message: `${name} was taken with ${differing.map(({ what, had, has }) => `${what} ${had}, but the cluster is configured for ${has}`).join("; ")}`,
    hint: `in castle.yaml: ${differing.map(({ key, had }) => `${key}: { version: ${had} }`).join(", ")}; upgrade after the restore`,
    details: { differing },
  });
}

/**
 * A restore does not reinstall Talos. A newer Talos accepts the backup's configuration and etcd data,
 * which is how Kubernetes is rolled back after an upgrade. An older minor version may not.
 * @param installed the Talos version of each node that responds
 * @returns a warning if the restore can continue with different versions
 * @throws CastleError backup/version
 */
export function checkInstalledTalos(
  { name, manifest }: Pick<RestoreCandidate, "name" | "manifest">,
  installed: readonly { readonly node: string; readonly talos: string }[],
): HintedMessage | undefined {
  const different = installed.filter(({ talos }) => talos !== manifest.talos);
  const incompatible = different.find(
    ({ talos }) => minorOf(talos) < minorOf(manifest.talos) || !runsKubernetes(talos, manifest.kubernetes),
  );
  const shown = incompatible ?? different[0];
  if (shown === undefined) return undefined;
  const problem = {
    message: `${name} was taken with Talos ${manifest.talos} and Kubernetes ${manifest.kubernetes}, but ${shown.node} runs Talos ${shown.talos}, and a restore does not reinstall Talos`,
    hint: `to restore to new machines with Talos ${manifest.talos}, first delete the current ones and their system disks: castle down`,
  };
  if (incompatible !== undefined) throw new CastleError("backup/version", problem);
  return problem;
}

function assertRecent({ name, manifest }: RestoreCandidate, { newer, now }: RestoreTarget): void {
  const taken = new Date(manifest.taken);
  const oldError = (why: string) =>
    new CastleError("backup/old", {
      message: `${name} is old: ${why}`,
      hint: "restore a newer one (castle backup list), or pass --allow-old",
      details: { taken: manifest.taken },
    });
  if (newer !== undefined) throw oldError(newer);
  if (isOld(taken, now)) {
    throw oldError(`it was taken on ${manifest.taken}, more than ${MAX_AGE_DAYS} days ago`);
  }
}

/** Whether a backup is so old that a restore needs --allow-old. */
export function isOld(taken: Date, now: Date): boolean {
  return now.getTime() - taken.getTime() > MAX_AGE_DAYS * DAY_MS;
}

/**
 * Finds out which of two different bundles of one cluster has its current CAs. A rotation keeps the cluster's ID, and
 * archives the bundle that it replaces.
 * @returns undefined if no rotation leads from one to the other
 */
export async function findRotated(
  store: Pick<SecretStore, "get">,
  backup: BackupContents["secrets"],
): Promise<"store" | "backup" | undefined> {
  const [stored, backedUp] = [await store.get("talos-secrets"), backup.get("talos-secrets")];
  if (stored === undefined || backedUp === undefined || stored.reveal() === backedUp.reveal())
    return undefined;
  const isStoreNewer = (await store.get(formerName(backedUp))) !== undefined;
  if (!isStoreNewer && !backup.has(formerName(stored))) return undefined;
  if (clusterIdentity(stored).id !== clusterIdentity(backedUp).id) return undefined;
  return isStoreNewer ? "store" : "backup";
}
