import type { SavedClaim } from "../../../formats/backup/contents.ts";
import type { CastleContext } from "../../context/context.ts";
import { CastleError } from "../../../support/errors/castle-error.ts";
import type { KubernetesApi } from "../../../clients/kubernetes/api.ts";
import type { CastleRun } from "../../infrastructure/castle-run.ts";
import { type Effect, findRestore, hasEffect, isOverwritten } from "../../infrastructure/effects.ts";
import {
  type ClusterAccess,
  queryRunningCluster,
  requireApi,
  withApiRetry,
  withClusterAccess,
} from "../../infrastructure/cluster-access.ts";
import { openVolumeRepository } from "./open-repository.ts";
import { notRestoredError } from "./recover-claims.ts";
import type { ClaimRecovery } from "./recovery-run.ts";
import { openForSnapshot } from "../volumes/claims/copies.ts";
import { nameSaved, readDefinitions } from "../volumes/claims/definitions.ts";
import { listRecoveries, type RecoveryHold } from "../volumes/holds.ts";
import { formatClaim } from "../../../manifests/platform/storage/layout.ts";
import { createCopyReader } from "./backup-copies.ts";
import { chooseSnapshots, listRestoreEffects } from "./choose-snapshots.ts";
import { holdClaims, listHeldClaims } from "./hold-claims.ts";
import { type Candidate, findCandidates, listEmptied, listHeldCandidates } from "../loss/lost-claims.ts";
import { describeDecisions, startsEmptyEtcd } from "./returning-claims.ts";
import type { ChangeReview } from "../../plan/change-review.ts";
import type { StoppedClaims } from "../save/stopped-claims.ts";

export interface RecoveryControl {
  readonly recovery: ClaimRecovery;
  readonly hold: (added: readonly Effect[]) => Promise<void>;
  readonly explain: (error: unknown, claims: StoppedClaims) => never;
}

/**
 * Carries out the restores of a plan. Claims that the plan could not see, for example because the API was down, get the
 * same decision later.
 * @param effects the agreed plan, which this extends
 */
export function createRecovery(
  context: CastleContext,
  run: CastleRun,
  effects: Effect[],
  agree: (review: ChangeReview) => Promise<void>,
): RecoveryControl {
  const { castle, signal } = run;
  const openCopies = createCopyReader(context, { store: run.store, run });
  // The plan of a restore lists every claim of its backup, whatever this checkout excludes.
  const isRestore = hasEffect(effects, "restore-etcd");
  const selection = isRestore ? undefined : castle.backup.volumes;
  const decide = (candidates: readonly Candidate[]) => chooseSnapshots(openCopies, selection, candidates);
  const errors = new Map<string, CastleError>();
  const placed: RecoveryHold[] = [];
  let deferred: readonly Effect[] = [];

  const isOnlyChecked = (claim: string) =>
    effects.some((one) => one.kind === "check-volume" && one.claim === claim);
  const planHolds = async (api: KubernetesApi, holds: readonly RecoveryHold[]) => {
    const candidates = await withApiRetry(run, () => listHeldCandidates(api, holds, signal));
    const isPlanned = ({ claim, recovery }: Candidate) =>
      (findRestore(effects, claim) !== undefined || (isRestore && isOnlyChecked(claim))) &&
      (recovery?.overwrites !== true || isOverwritten(effects, claim));
    const decisions = await decide(candidates.filter((one) => !isPlanned(one)));
    for (const { claim, error } of decisions) if (error !== undefined) errors.set(claim, error);
    const added = listRestoreEffects(decisions);
    await agree({ effects: added, refusals: [], ...describeDecisions(decisions, added, run.now()) });
    effects.unshift(...added);
  };

  const findCopy = async (claim: string) => {
    const { backup, snapshot } = findRestore(effects, claim) ?? {};
    const error = errors.get(claim);
    if (error !== undefined) throw error;
    if (snapshot === undefined) return undefined;
    const opened = await openForSnapshot(openCopies, backup, snapshot);
    const copy = opened?.copies.find((one) => one.snapshot === snapshot);
    if (copy === undefined)
      throw new CastleError("backup/not-found", {
        message: `The snapshot ${snapshot.slice(0, 8)} of ${claim} is no longer in the backups`,
        hint: "castle backup list",
      });
    return {
      ...copy,
      repository: await openVolumeRepository(run, copy.repository.storage, copy.repository.key),
    };
  };

  /** Its holds name no snapshot, so `planHolds` chooses one, and asks if that is needed. */
  const selectWaiting = async (candidates: readonly Candidate[]) =>
    listHeldClaims(listRestoreEffects(await decide(candidates)));

  const recovery: ClaimRecovery = {
    openCopies,
    planHolds,
    findCopy,
    selectWaiting: (claims: readonly SavedClaim[]) =>
      selectWaiting(claims.map((saved) => ({ claim: nameSaved(saved), saved, waits: "if-unknown" }))),
    // A new node is not Ready, and has no images, when the API of a stopped cluster first responds.
    hold: async (api) => {
      if (deferred.length === 0) return;
      const found = await selectWaiting(await findCandidates(run, api, deferred));
      const checks = found.map((claim): Effect => ({ kind: "check-volume", claim }));
      await holdClaims(run, api, [...deferred, ...checks], { drains: false });
      await noteDeleted(api);
      deferred = [];
    },
    results: [],
    checked: new Set(),
    failures: [],
  };

  /** A list from an earlier time may name claims that no longer exist. */
  const noteDeleted = async (api: KubernetesApi) => {
    const held = (await listRecoveries(api, signal)).map((hold) => hold.recovery.saved);
    const present = new Set([...held, ...(await readDefinitions(api, signal))].map(nameSaved));
    for (const claim of listHeldClaims(effects)) if (!present.has(claim)) recovery.checked.add(claim);
  };

  /** Places the holds of these effects before any node loses its disk. @throws CastleError kubernetes/… */
  const hold = async (added: readonly Effect[]) => {
    if (listEmptied(castle, added).length === 0 || isRestore || startsEmptyEtcd(castle, effects)) return;
    // The plan may have been made while the API did not respond, so `castle up` looks again.
    deferred = [...deferred, ...added];
    const responds = await queryRunningCluster(run, (api, brief) => listRecoveries(api, brief));
    if (responds === undefined || listHeldClaims(added).length === 0) return;
    const place = ({ api }: ClusterAccess) =>
      withApiRetry(run, () => holdClaims(run, requireApi(castle.name, api), added, { drains: true }));
    placed.push(...(await withClusterAccess(run, place)));
  };

  /** Says why pods wait after a command has failed, for example at its drain. */
  const explain = (error: unknown, { claims, released }: StoppedClaims): never => {
    const names = [...new Set([...placed.map(({ claim }) => formatClaim(claim)), ...claims])].filter(
      (claim) => !recovery.checked.has(claim) && !released.has(claim),
    );
    if (names.length > 0)
      run.report({
        type: "warning",
        message: `New pods of ${names.join(", ")} may be waiting until castle has checked their data`,
        hint: "finish this command, or run castle up",
      });
    throw error;
  };

  return { recovery, hold, explain };
}

/** Fails unless every restore of the plan has happened, or was not needed. @throws CastleError volume/not-restored */
export function assertClaimsRestored(
  { failures, results, checked }: Pick<ClaimRecovery, "failures" | "results" | "checked">,
  effects: readonly Effect[],
): void {
  const [first] = failures;
  if (first !== undefined)
    throw notRestoredError(
      failures.flatMap(({ holds }) => holds),
      first.error,
      [...new Set(failures.map(({ error }) => error.message))].join(". "),
    );
  const written = new Set(
    results.flatMap(({ action, source }) => (action === "kept" ? [] : source.snapshot)),
  );
  const broken = listHeldClaims(effects).flatMap((claim) => {
    const restore = findRestore(effects, claim);
    if (restore === undefined || restore.deferred) return [];
    return (restore.ifEmpty ? checked.has(claim) : written.has(restore.snapshot)) ? [] : restore;
  });
  if (broken[0] === undefined) return;
  const claims = broken.map(({ claim }) => claim);
  throw new CastleError("volume/not-restored", {
    message: `The plan was to restore ${claims.join(", ")}, but that has not happened: ${checked.has(broken[0].claim) ? "the volume already has other files, which were kept" : "the claim was not found"}`,
    hint: `to get the backup's data: castle volumes restore ${broken[0].claim} --from ${broken[0].backup}`,
    details: { claims },
  });
}
