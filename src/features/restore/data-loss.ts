import { compareKeys, type Difference } from "../../clients/etcd/difference.ts";
import { type EtcdHistory, type Keys, REGISTRY } from "../../clients/etcd/history.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { readEtcd } from "../../cluster/backup/take/read-etcd.ts";
import type { CastleRun } from "../../cluster/infrastructure/castle-run.ts";
import { NodeClients } from "../../cluster/infrastructure/node-clients.ts";
import { abortAfter } from "../../support/abort-after.ts";
import { readCredentials } from "../../clients/talos/talosconfig.ts";
import type { DataLoss } from "./documents.ts";

/** Milliseconds for reading the etcd of a cluster that may be dead. */
const READ_TIMEOUT_MS = 20_000;

export interface FoundLoss {
  readonly loss: DataLoss;
  readonly live?: Keys;
}

/** `live` has the keys of the cluster's etcd. @throws CastleError command/interrupted */
export async function findDataLoss(
  run: Pick<CastleRun, "castle" | "infrastructure" | "store" | "signal">,
  backup: EtcdHistory,
): Promise<FoundLoss> {
  const talosconfig = await run.store.get("talosconfig");
  if (talosconfig === undefined) {
    return {
      loss: { kind: "unknown", reason: `${run.store.description} has no credentials for the cluster` },
    };
  }
  const clients = new NodeClients(run, readCredentials(talosconfig));
  try {
    const { history } = await readEtcd(run.castle, clients, abortAfter(run.signal, READ_TIMEOUT_MS));
    const live = history.keysAt();
    return { loss: toDataLoss(compareKeys(backup.keysAt(), live)), live };
  } catch (error) {
    if (!(error instanceof CastleError) || run.signal.aborted) throw error;
    return { loss: { kind: "unknown", reason: error.message } };
  } finally {
    clients.close();
  }
}

export function toDataLoss({ added, changed, missing }: Difference): DataLoss {
  return {
    kind: "counted",
    made: objectNames(added),
    changed: objectNames(changed),
    deleted: objectNames(missing),
  };
}

/** Objects that a cluster rewrites all the time: losing them does no harm. */
const TRANSIENT_OBJECTS =
  /^\/registry\/(?:events|leases|masterleases|peerserverleases|ranges|minions|csinodes|endpointslices|services\/endpoints|certificatesigningrequests|apiregistration\.k8s\.io)\/|^\/registry\/configmaps\/kube-system\/castle-backups$/;

/** /registry/configmaps/default/canary → configmaps/default/canary */
function objectNames(keys: readonly string[]): readonly string[] {
  return keys.filter((key) => !TRANSIENT_OBJECTS.test(key)).map((key) => key.slice(REGISTRY.length));
}

/** The maximum number of names per line. */
const MAX_SHOWN_NAMES = 5;

export function formatLoss(loss: DataLoss, taken: string): readonly string[] {
  if (loss.kind === "unknown") {
    return [`Everything created or changed since ${taken} is lost; the details are unknown: ${loss.reason}`];
  }
  const { made, changed, deleted } = loss;
  const lines = [
    ...formatKeys(made, "created since the backup are lost"),
    ...formatKeys(changed, "changed since the backup are reverted"),
    ...formatKeys(deleted, "deleted since the backup are restored"),
  ];
  return lines.length === 0 ? [`Nothing was created or changed since ${taken}.`] : lines;
}

function formatKeys(keys: readonly string[], what: string): readonly string[] {
  if (keys.length === 0) return [];
  return [
    `${keys.length} ${what}: ${keys.slice(0, MAX_SHOWN_NAMES).join(", ")}${keys.length > MAX_SHOWN_NAMES ? " …" : ""}.`,
  ];
}
