import { isDeepStrictEqual } from "node:util";
import { CastleError } from "../../support/errors/castle-error.ts";
import { isFailure } from "../../support/errors/failure.ts";
import { runStep } from "../../support/journal/step.ts";
import type { CastleRun } from "../../cluster/infrastructure/castle-run.ts";
import { assertPlanned, hasEffect } from "../../cluster/infrastructure/effects.ts";
import { forgetCastle } from "../../cluster/infrastructure/discovery.ts";
import { changeLedger, clearLedger, releaseLeases } from "../../cluster/infrastructure/ledger/ledger.ts";
import { markRestoreFinished, markRestoreStarted } from "../../cluster/infrastructure/ledger/unfinished.ts";
import type { NodeClients } from "../../cluster/infrastructure/node-clients.ts";
import { askProviders } from "../../cluster/infrastructure/providers.ts";
import { saveCertificates } from "../../cluster/platform/certificates/saved-certificates.ts";
import { saveClusterKeys } from "../../cluster/platform/sops-secret.ts";
import { saveVolumesBeforeWipe } from "../../cluster/backup/restore/external-volumes.ts";
import type { RecoveryRun } from "../../cluster/backup/restore/recovery-run.ts";
import { listPhysical } from "../../spec/metal.ts";
import { tryPoll } from "../../support/poll.ts";
import { omitRestored } from "./check-volumes.ts";
import { clearEtcd, prepareClearing } from "./clear-etcd.ts";
import { findEmptyClaims } from "./empty-claims.ts";
import type { RestorePlan, RestoreSource } from "./plan.ts";
import { prepareRestarts, restartNodes } from "./restart-nodes.ts";
import { checkStorage, type StorageCheck } from "./storage/check-storage.ts";
import { refuseUnreachable, selectByState, surveyNodes, type SurveyedNode } from "./survey-nodes.ts";
import type { Wipes } from "./wipe-partition.ts";

const MOUNT_TIMEOUT_MS = 60_000;

export interface EtcdRemoval {
  readonly nodes: readonly SurveyedNode[];
  readonly lost: readonly string[];
  readonly emptyClaims: readonly string[];
  readonly values: ReadonlyMap<string, Buffer>;
}

/**
 * Removes etcd's data from the control planes, and restarts the nodes, so that none has cached state from it. All
 * possible checks run before the restore is recorded as begun.
 * @returns the nodes as they were found, the claims that start empty, and the values to replace in the snapshot
 */
export async function removeEtcd(
  run: CastleRun & Pick<RecoveryRun, "saved">,
  clients: NodeClients,
  given: RestoreSource,
  { wipes, acceptedRisks = [] }: RestorePlan,
): Promise<EtcdRemoval> {
  const source = { ...given, storage: { ...given.storage, planned: acceptedRisks } };
  const { home, report, store } = run;
  const { nodes, planes, restarts, storage } = await runStep(
    report,
    { id: "found", title: "Nodes ready for the restore" },
    () => prepareNodes(run, clients, source, wipes),
  );
  const lost = await findEmptyClaims(run, clients, source.layout, { ...storage, nodes, wipes });
  const emptyClaims = omitRestored(lost, source.volumes);
  await Promise.all([saveCertificates(run), saveClusterKeys(run)]);
  await saveVolumesBeforeWipe(run, restarts.length > 0);
  await runStep(report, { id: "wipe", title: "etcd's data removed" }, async () => {
    const earlier = await store.get("begun-restore");
    await markRestoreStarted(run, source.repeat, {
      etcd: true,
      // castle up would neither remove Nodes nor move claims.
      volumes: source.volumes !== undefined || source.move.effects.length > 0 || undefined,
      emptyClaims,
      saved: run.saved,
    });
    await clearEtcd(run, planes).catch(async (error: unknown) => {
      const names = planes.map(({ client }) => client.name);
      const isUntouched = isFailure(error) && isDeepStrictEqual(error.details["nodes"], names);
      if (isUntouched)
        await (earlier === undefined ? markRestoreFinished(run) : store.put({ "begun-restore": earlier }));
      throw error;
    });
    return { detail: planes.map(({ client }) => client.name).join(", ") || "no pod needed" };
  });
  // Until now, Longhorn could still replace a replica.
  const latest = await checkStorage(run, clients, source.storage, { nodes, wipes });
  const { values, notes, refusals } = latest.unreadDisks > storage.unreadDisks ? storage : latest;
  if (refusals[0] !== undefined) throw unfinishedError(refusals[0]);
  for (const message of notes) report({ type: "warning", message });
  // Those that still exist register again when they boot.
  await runStep(report, { id: "forget", title: "Nodes removed from discovery" }, () => forgetCastle(run));
  await runStep(report, { id: "empty", title: "Nodes restarted without etcd" }, async () => {
    await restartNodes(run, clients, restarts, wipes);
    return { detail: `${restarts.length} restarted` };
  });
  await askProviders(run, ({ disks }, own) => disks?.detachCsi(own, report));
  // The owner of an empty physical machine may give it another address.
  const empty = listPhysical({ nodes: selectByState(nodes, "empty") });
  await changeLedger(home, (ledger) => releaseLeases(clearLedger(ledger), empty));
  return { nodes, lost, emptyClaims, values };
}

function unfinishedError({ code, message, hint }: CastleError): CastleError {
  return new CastleError(code, {
    message: `${message}\netcd's data is already removed, so the cluster stays down until you repeat the restore`,
    ...(hint !== undefined && { hint }),
  });
}

async function prepareNodes(run: CastleRun, clients: NodeClients, source: RestoreSource, wipes: Wipes) {
  const nodes = await surveyNodes(run, clients, { starts: true });
  const [refusal] = refuseUnreachable(run, nodes);
  if (refusal !== undefined) throw refusal;
  const configured = selectByState(nodes, "configured");
  const cleared = configured.filter(({ name, role }) => role === "controlplane" && !wipes.has(name));
  assertPlanned(run, "ETCD", cleared);
  const planes = await Promise.all(
    cleared.map(async (node) => prepareClearing(run, await clients.trusted(node))),
  );
  return {
    nodes,
    storage: await waitForStorage(run, () => checkStorage(run, clients, source.storage, { nodes, wipes })),
    planes: planes.filter((plane) => plane !== undefined),
    restarts: await prepareRestarts(run, clients, nodes),
    detail: `${configured.length} of ${nodes.length} configured`,
  };
}

/** Machines that were just started may still be mounting their disks. @throws CastleError backup/data-loss */
async function waitForStorage({ effects = [], signal }: CastleRun, check: () => Promise<StorageCheck>) {
  const isComplete = async () => {
    const found = await check();
    return found.unreadDisks + found.refusals.length === 0 ? found : undefined;
  };
  const timeout = hasEffect(effects, "start") ? MOUNT_TIMEOUT_MS : 0;
  const storage = (await tryPoll(isComplete, { interval: 2_000, timeout, signal })) ?? (await check());
  if (storage.refusals[0] !== undefined) throw storage.refusals[0];
  return storage;
}
