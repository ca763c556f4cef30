import { CastleError } from "../../support/errors/castle-error.ts";
import { ignoreFailure, isFailure } from "../../support/errors/failure.ts";
import { runStep } from "../../support/journal/step.ts";
import type { KubernetesApi } from "../../clients/kubernetes/api.ts";
import type { CastleRun } from "../../cluster/infrastructure/castle-run.ts";
import { writeClusterLineage } from "../../cluster/backup/lineage/cluster-record.ts";
import { chooseRestoredLineage } from "../../cluster/backup/lineage/lineage.ts";
import { hasEffect } from "../../cluster/infrastructure/effects.ts";
import { withClusterAccess } from "../../cluster/infrastructure/cluster-access.ts";
import { describeConsole } from "../../cluster/infrastructure/console-hint.ts";
import { readMembers } from "../../cluster/infrastructure/etcd/membership.ts";
import {
  markRestoreFinished,
  markRestoreProgress,
  readInterruptedRestore,
} from "../../cluster/infrastructure/ledger/unfinished.ts";
import type { UpRun } from "../../cluster/up/up-run.ts";
import { up } from "../../cluster/up/up.ts";
import { openVolumeRepository } from "../../cluster/backup/restore/open-repository.ts";
import { listWorkloadNodes } from "../../spec/workload-nodes.ts";
import { listClaimsOf } from "../../cluster/backup/volumes/claims/copies.ts";
import {
  editSnapshot,
  endFormerElections,
  pauseWorkloads,
  resumeLeaders,
} from "../../cluster/backup/volumes/paused-workloads.ts";
import { formatEmptyClaims } from "./empty-claims.ts";
import { holdRestoredClaims, listHeld } from "./hold-claims.ts";
import { removeNodes } from "./move/former-nodes.ts";
import type { RestorePlan, RestoreSource } from "./plan.ts";
import { removeEtcd } from "./remove-etcd.ts";
import { restoreDisks } from "./restore-disks.ts";
import { dropFormerAuthorities, openNodeClients, restoreSecrets } from "./restore-secrets.ts";
import type { SurveyedNode } from "./survey-nodes.ts";
import type { VolumeRestore } from "../../cluster/backup/restore/place-volumes.ts";

export interface AppliedRestore {
  readonly volumes: readonly VolumeRestore[];
  readonly emptyClaims: readonly string[];
}

/**
 * Restores the secrets, removes etcd's data, and brings the cluster up from the snapshot. An interrupted restore starts
 * over, so that no half-restored etcd is used. Until etcd and the disks have their data, a marker in the secret store
 * keeps `castle up` from starting empty.
 */
export async function applyRestore(
  run: UpRun,
  source: RestoreSource,
  plan: RestorePlan,
): Promise<AppliedRestore> {
  const { report, store } = run;
  const {
    contents: { manifest, secrets },
    move,
    volumes,
  } = source;
  const paused = pauseWorkloads(source.contents.snapshot, listHeld(source));
  const command = `castle restore ${source.repeat}`;
  const held = volumes?.held.filter((volume) => volume.source === undefined) ?? [];
  const reachable =
    volumes?.repository === undefined || held.length === 0
      ? undefined
      : {
          ...volumes,
          held,
          repository: await openVolumeRepository(run, volumes.repository.storage, volumes.repository.key),
        };
  await runStep(report, { id: "secrets", title: "Secrets from the backup" }, async () => {
    const names = await restoreSecrets(run, secrets);
    return {
      detail: names.length === 0 ? `${store.description} already has them` : `${names.length} restored`,
    };
  });
  const lineage = await chooseRestoredLineage(run, source.origin, hasEffect(plan.effects, "restart"));
  const clients = await openNodeClients(run, secrets);
  const { nodes, lost, emptyClaims, values } = await removeEtcd(run, clients, source, plan).finally(() =>
    clients.close(),
  );
  const snapshot =
    values.size === 0 ? paused : editSnapshot(paused, (key, value) => values.get(key)?.copy(value));
  // If another step of `up` fails, the transfers must not outlive the cluster's lock.
  const ended = new AbortController();
  const signal = AbortSignal.any([run.signal, ended.signal]);
  const restoreVolumes =
    reachable &&
    (async (api: KubernetesApi) => {
      for (const result of await restoreDisks({ ...run, signal }, api, reachable, command)) {
        run.recovery?.results.push(result);
        run.recovery?.checked.add(result.source.claim);
      }
      await markRestoreProgress(run, "volumes");
    });
  const hold = async (api: KubernetesApi) => {
    await holdRestoredClaims(run, api, source, lost);
    // After the holds have saved the pods, and before the scheduler places any.
    await removeNodes(api, move.gone, run.signal);
    await resumeLeaders(api, run.signal);
    await endFormerElections(api, BigInt(manifest.etcd.revision), run.signal);
    // A webhook may still be down. The store then says which lineage the restored record has given way to.
    await writeClusterLineage(api, lineage, run.signal).catch(ignoreFailure);
    // From here on, the holds let any `castle up` finish the claims.
    if (restoreVolumes === undefined) await markRestoreProgress(run, "volumes");
  };
  const recovery = run.recovery && { ...run.recovery, hold };
  await up({
    ...run,
    snapshot,
    recovery,
    isRestore: true,
    restoreVolumes,
    dropsStorage: move.claims.some(({ volume }) => volume.place === "data-disk"),
    absentNodes: skipUnreachable(run, nodes),
  })
    .finally(() => ended.abort())
    .catch((error: unknown) => explainDeadWorker(run, error, command));
  await dropFormerAuthorities(run);
  const all = (recovery?.results ?? []).toSorted((one, other) =>
    one.source.claim.localeCompare(other.source.claim),
  );
  const filled = listClaimsOf({ held: all.map((result) => result.source), missing: [] });
  return { volumes: all, emptyClaims: emptyClaims.filter((claim) => !filled.includes(claim)) };
}

/** The workers that `up` does not wait for. It needs those with a data disk, and one node that runs pods. */
function skipUnreachable({ castle, report }: CastleRun, nodes: readonly SurveyedNode[]): Set<string> {
  const unreachable = nodes.filter(({ state }) => state === "unreachable");
  for (const {
    node: { name },
    hasSwitch,
  } of unreachable) {
    report({
      type: "warning",
      message: `${name} did not respond, so ${hasSwitch ? "its configuration was not checked" : "it was not restarted"}`,
      hint: `once it responds, run ${hasSwitch ? "castle up" : `castle reboot ${name}, so that its pods see the restored state`}`,
    });
  }
  const names = new Set(unreachable.flatMap(({ node }) => (node.storage === undefined ? node.name : [])));
  return listWorkloadNodes(castle).some(({ name }) => !names.has(name)) ? names : new Set();
}

/** Ends a restore that lacks only a worker, because the commands that repair one wait for that. */
async function explainDeadWorker(run: CastleRun, error: unknown, command: string): Promise<never> {
  if (!isFailure(error) || error.code !== "talos/unreachable") throw error;
  const worker = run.castle.nodes.find(
    ({ name, role }) => role === "worker" && name === error.details["node"],
  );
  const pending = await readInterruptedRestore(run);
  if (worker === undefined || pending === undefined || pending.etcd === true) throw error;
  if ((await withClusterAccess(run, ({ clients }) => readMembers(run, clients))) === undefined) throw error;
  if (pending.volumes !== true) await markRestoreFinished(run);
  const next =
    pending.volumes === true
      ? `${command}; if it is beyond repair, restore with --skip-volumes`
      : `castle up; if it is beyond repair, castle replace ${worker.name} recreates it with an empty system disk`;
  throw new CastleError(error.code, {
    message: [`etcd is restored, but ${error.message}`, ...formatEmptyClaims(pending.emptyClaims ?? [])].join(
      "\n",
    ),
    hint: `${describeConsole(run.castle, worker)}; once it responds, run ${next}`,
    details: error.details,
    cause: error,
  });
}
