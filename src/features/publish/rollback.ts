import { CastleError } from "../../support/errors/castle-error.ts";
import { ignoreUnreachableApi } from "../../support/errors/failure.ts";
import { showsRelease } from "../../clients/git/edit/image-edit.ts";
import type { Tip } from "../../clients/git/repository.ts";
import { checkPastContainer } from "./delivery/container-check.ts";
import type { Delivery, ReleaseName } from "./delivery/delivery.ts";
import { type FluxSync, readFluxObjects, waitForFluxSync } from "./delivery/flux-sync.ts";
import type { LiveRelease } from "./delivery/live-release.ts";
import { commitRelease, runCommitPhase } from "./delivery/manifest-commit.ts";
import { proveRelease } from "./delivery/prove-rollout.ts";
import { createReceipt } from "./delivery/receipt.ts";
import { DeliveryRun } from "./delivery/run.ts";
import {
  findPreviousRelease,
  type PastRelease,
  readReleaseHistory,
  type ReleaseHistory,
  resolvePastRelease,
} from "./history.ts";
import type { Receipt } from "./documents.ts";

/**
 * Commits an earlier release to the manifests again. Nothing is built or pushed.
 * @param digits of the site's commit, or a tag or digest; undefined: the release before the live one
 * @param seen the manifests' last commit, if it was fetched a moment ago
 * @throws CastleError publish/unknown-release, publish/digest-changed, publish/flux before anything is changed, and
 *   all that a publication throws
 */
export async function rollback(delivery: Delivery, digits: string | undefined, seen?: Tip): Promise<Receipt> {
  const run = new DeliveryRun(delivery, digits ?? "the previous release");
  const findSync = createSyncLookup(delivery);
  const target = await run.phase({ phase: "source", step: "history", title: "History" }, async () => {
    const history = await run.within("gitops", readReleaseHistory(delivery, seen));
    run.progress.live = history.live.tag;
    const past = chooseRelease(history, digits);
    const [release, sync] = await Promise.all([
      run.within("registry", resolvePastRelease(delivery, past)),
      findSync(history.live.place.file, history.tip.commit),
    ]);
    await run.within("gitops", checkPastContainer(delivery, history.live, { ...past, ...release }));
    return { release, sync, seen: history, detail: release.tag };
  });
  const { release, sync, seen: history } = target;
  const committed = await runCommitPhase(delivery, run, {
    release,
    kind: "rollback",
    guard: async () => {},
    known: history,
  });
  const proof = await proveRelease(delivery, run, { release, committed, sync });
  return createReceipt(delivery, run, { action: "rollback", release, committed, proof });
}

/**
 * Reads Flux's objects while the history is read. An unreachable cluster does not prevent a rollback: the result is
 * undefined, and the proof reads them again.
 */
function createSyncLookup({ cluster, manifests, signal }: Delivery) {
  if (cluster === undefined) return async () => undefined;
  const reading = readFluxObjects(cluster, signal);
  reading.catch(() => {});
  return (file: string, tip: string | undefined): Promise<FluxSync | undefined> =>
    reading
      .then((objects) =>
        waitForFluxSync({ cluster, signal, tip }, objects, manifests.repository.remote, file),
      )
      .catch(ignoreUnreachableApi);
}

function chooseRelease(history: ReleaseHistory, digits: string | undefined): PastRelease {
  const { releases } = history;
  if (digits === undefined) {
    const before = findPreviousRelease(history);
    if (before !== undefined) return before;
    throw unknownReleaseError("There is no release before the live one", releases);
  }
  const named = releases.find(({ tag, digest }) => tag === digits || digest === digits);
  if (named !== undefined) return named;
  const wanted = digits.toLowerCase();
  const found = releases.filter(
    ({ commit }) => commit !== "" && (commit.startsWith(wanted) || wanted.startsWith(commit)),
  );
  // If a commit has an old and a new tag, the newer one has a digest.
  const match = found.at(-1);
  if (match === undefined)
    throw unknownReleaseError(`The GitOps history has no release of ${digits}`, releases);
  if (found.length > 1 && new Set(found.map(({ commit }) => commit.slice(0, 7))).size > 1) {
    throw unknownReleaseError(`${digits} matches ${found.length} releases`, found);
  }
  return match;
}

function unknownReleaseError(what: string, releases: readonly PastRelease[]): CastleError {
  const list = releases.slice(-8).map(({ tag, digest, at }) => `\n  ${tag || digest} ${at}`);
  return new CastleError("publish/unknown-release", {
    message: `${what}${list.length === 0 ? "" : "; available releases:"}${list.join("")}`,
    hint: "castle releases",
  });
}

/**
 * After a failed rollout, commits the release that this one replaced. Git's history names it, because a killed run
 * remembers nothing. If every pod serves the release, the problem is between pods and visitors, and an older release
 * would not help.
 * @returns the original error, with the result of the rollback
 */
export async function rollBackFailed(
  delivery: Delivery,
  run: DeliveryRun,
  { error, release }: { readonly error: unknown; readonly release: ReleaseName },
): Promise<unknown> {
  if (!(error instanceof CastleError && /^publish\/(?:rollout|wrong-bytes)$/.test(error.code))) return error;
  if (run.progress.isServed) return error;
  return new CastleError(error.code, {
    message: `${error.message}\n${await commitPreviousRelease(delivery, run, release)}`,
    ...(error.hint === undefined ? {} : { hint: error.hint }),
    cause: error,
    details: error.details,
    exit: error.exitCode,
  });
}

/** @returns the result, for people */
async function commitPreviousRelease(
  delivery: Delivery,
  run: DeliveryRun,
  failed: ReleaseName,
): Promise<string> {
  let isCommitted = false;
  try {
    const guard = (live: LiveRelease) => assertNotSuperseded(live, failed);
    const history = await readReleaseHistory(delivery);
    await guard(history.live);
    const past = findPreviousRelease(history);
    if (past === undefined) {
      return `Cannot roll back: the GitOps history has no release before ${failed.tag}`;
    }
    const release = await resolvePastRelease(delivery, past);
    const tag = release.tag || release.digest;
    const rollbackRun = new DeliveryRun(delivery, tag, run.times);
    rollbackRun.progress.live = history.live.tag;
    const title = `Rollback to ${tag}`;
    const committed = await rollbackRun.phase({ phase: "gitops", step: "rollback", title }, async () => {
      const done = await commitRelease(delivery, { release, kind: "rollback", guard, known: history });
      return { ...done, detail: tag };
    });
    rollbackRun.progress.committed = committed.commit;
    isCommitted = true;
    await proveRelease(delivery, rollbackRun, { release, committed });
    return `Rolled back: ${tag} is live again and verified in every pod`;
  } catch (error) {
    const why = error instanceof CastleError ? error.message : String(error);
    return isCommitted ? `Rolled back, but not verified: ${why}` : `The rollback failed: ${why}`;
  }
}

/** A release that someone else published in the meantime stays. @throws CastleError publish/superseded */
async function assertNotSuperseded({ place, tag, digest }: LiveRelease, ours: ReleaseName): Promise<void> {
  if (showsRelease(place, ours)) return;
  throw new CastleError("publish/superseded", {
    message: `${tag ?? digest ?? "another image"} has replaced ${ours.tag} in the meantime`,
    hint: "castle releases shows what is live",
  });
}
