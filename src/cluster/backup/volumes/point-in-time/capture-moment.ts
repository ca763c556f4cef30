import { setTimeout as delay } from "node:timers/promises";
import { isFailure } from "../../../../support/errors/failure.ts";
import { interruptible } from "../../../../support/interruptible.ts";
import type { MomentRun } from "./live-volume.ts";
import { whilePaused } from "./pause.ts";
import type { WatchedClaim } from "./watched-claim.ts";
import { listWriters, MAX_PAUSE_MS, type Writer } from "./writers.ts";

/** The first is without a pause. */
const MAX_ATTEMPTS = 4;
/** How often a claim may change during a pause, or outside the entries that were looked at. */
const MAX_MISSES = 2;
/** A volume that is searched this quickly is searched as a whole during the pause. */
const QUICK_WALK_MS = 100;
/** No probe fails during a shorter pause, because its timeout is at least a second. */
const HARMLESS_PAUSE_MS = 900;
/** A copy that takes this many times the limit may still fit into a pause, because the application's load is gone then. */
const TRIAL_FACTOR = 2;

/** How an attempt has ended for a claim. `waiting`: another claim has used up the pause. */
type Outcome = "captured" | "written" | "missed" | "slow" | "waiting";

interface Candidate {
  readonly claim: WatchedClaim;
  outcome: Outcome;
  misses: number;
  /** How long its last capture took to set its changes aside. */
  copyMs: number;
}

interface Attempt {
  readonly candidates: readonly Candidate[];
  /** All pods that may write to them. */
  readonly writers: readonly Writer[];
  readonly paused: readonly Writer[];
  readonly limitMs: number;
}

/**
 * Has the watchers set aside what has changed, at one moment for all claims. Two looks at the files, before and after,
 * prove that moment; the pause only keeps them still in between. So the first attempt does without it, which is enough for
 * an application that writes now and then. A claim for which no attempt succeeds is given up.
 */
export async function captureMoment(run: MomentRun, claims: readonly WatchedClaim[]): Promise<void> {
  const all = claims.map((claim): Candidate => ({ claim, outcome: "waiting", misses: 0, copyMs: 0 }));
  const listCandidates = () => all.filter(({ claim }) => claim.isWatched);
  try {
    for (let number = 1; listCandidates().some(({ outcome }) => outcome !== "captured"); number += 1) {
      // Each attempt also frees what the one before has set aside, which would lengthen the pause.
      if (number > 1) await Promise.all(listCandidates().map(({ claim }) => claim.compare()));
      const attempt =
        number === 1 ? planWithoutPause(listCandidates()) : await planPause(run, listCandidates());
      const pausedMs = await capture(run, attempt);
      for (const candidate of attempt.candidates) judge(attempt, candidate, number);
      if (pausedMs > HARMLESS_PAUSE_MS && listCandidates().some(({ outcome }) => outcome !== "captured"))
        await waitForProbes(run, attempt.paused);
    }
  } catch (error) {
    if (!isFailure(error)) throw error;
    for (const claim of claims) claim.giveUp(error.message);
  }
}

function planWithoutPause(candidates: readonly Candidate[]): Attempt {
  return { candidates, writers: [], paused: [], limitMs: MAX_PAUSE_MS };
}

/** Pauses only the writers of claims that have changed, and none for a claim that cannot be copied in time. */
async function planPause(
  { api, listServers, signal }: MomentRun,
  all: readonly Candidate[],
): Promise<Attempt> {
  const writers = await listWriters(api, await listServers(), signal);
  const selectPausable = (candidates: readonly Candidate[]) =>
    writers.filter(
      ({ claims, exemption }) =>
        exemption === undefined &&
        candidates.some(({ claim }) => claim.comparison?.isSame === false && claims.includes(claim.name)),
    );
  const wanted = selectPausable(all);
  for (const { claim, copyMs } of all)
    if (wanted.length > 0 && copyMs > TRIAL_FACTOR * findLimit(wanted))
      claim.giveUp(explainSlow(findLimit(wanted)));
  const candidates = all.filter(({ claim }) => claim.isWatched);
  const paused = selectPausable(candidates);
  return { candidates, writers, paused, limitMs: findLimit(paused) };
}

function findLimit(paused: readonly Writer[]): number {
  return Math.min(MAX_PAUSE_MS, ...paused.map(({ limitMs }) => limitMs));
}

/** Sets each candidate's outcome. @returns the length of the pause */
async function capture(run: MomentRun, attempt: Attempt): Promise<number> {
  const { candidates, paused, limitMs } = attempt;
  const names = candidates.map(({ claim }) => claim.name).join(", ");
  run.onProgress(
    paused.length === 0 ? `copying what has changed in ${names}` : `pausing the pods of ${names}`,
  );
  // If the pods do not even freeze in time, no claim is to blame more than another.
  const pending = new Set(candidates);
  const work = (isComplete: boolean, ended?: AbortSignal) =>
    lookTwice(attempt, { isComplete, pending, ended });
  const { result: unchanged, pausedMs } =
    paused.length === 0
      ? { result: await work(false), pausedMs: 0 }
      : await whilePaused(run.pods, { writers: paused, limitMs }, work);
  const conclude = async (candidate: Candidate): Promise<Outcome> => {
    if (unchanged === undefined) return pending.has(candidate) ? "slow" : "waiting";
    if (!unchanged.includes(candidate)) return "written";
    return (await candidate.claim.request("verify"))?.isSame === true ? "captured" : "missed";
  };
  await Promise.all(
    candidates.map(async (candidate) => {
      const { claim } = candidate;
      if (paused.some(({ claims }) => claims.includes(claim.name)))
        claim.pausedMs = Math.max(claim.pausedMs ?? 0, pausedMs);
      candidate.outcome = await conclude(candidate);
    }),
  );
  return pausedMs;
}

interface Look {
  /** Each pod to pause was found on its node. */
  readonly isComplete: boolean;
  /** Kept up to date with the candidates whose watchers have yet to answer. */
  readonly pending: Set<Candidate>;
  /** The limit has ended the pause. */
  readonly ended: AbortSignal | undefined;
}

/** Sets the changes aside, and looks again once all claims have done so. @returns those that are still the same */
async function lookTwice(
  attempt: Attempt,
  { isComplete, pending, ended }: Look,
): Promise<readonly Candidate[]> {
  const { candidates, limitMs } = attempt;
  const askAll = <T>(ask: (candidate: Candidate) => Promise<T>) =>
    Promise.all(
      candidates.map((candidate) => {
        pending.add(candidate);
        return ask(candidate).finally(() => pending.delete(candidate));
      }),
    );
  await askAll(async (candidate) => {
    const options = {
      isWide: isWide(candidate, limitMs),
      hasWriters: !isComplete || !isStill(attempt, candidate),
      timeoutMs: TRIAL_FACTOR * MAX_PAUSE_MS,
    };
    candidate.copyMs = (await candidate.claim.request("capture", options))?.copyMs ?? 0;
  });
  if (ended?.aborted === true) return [];
  const verdicts = await askAll(({ claim }) => claim.request("confirm"));
  return candidates.filter((_, index) => verdicts[index]?.isSame === true);
}

/**
 * In a large volume, a capture looks only at what has changed before, and the rest is checked after the pause. If that
 * has missed a change, it looks everywhere, provided that both looks fit into the pause.
 */
function isWide({ claim, misses }: Candidate, limitMs: number): boolean {
  const walkMs = claim.comparison?.walkMs ?? 0;
  return walkMs <= Math.min(misses > 0 ? Number.POSITIVE_INFINITY : QUICK_WALK_MS, limitMs / 3);
}

/** Whether every pod that may write to it is paused. */
function isStill({ writers, paused }: Attempt, { claim }: Candidate): boolean {
  const own = writers.filter(({ claims }) => claims.includes(claim.name));
  return own.length > 0 && own.every((writer) => paused.includes(writer));
}

/** Gives up a claim for which another attempt is pointless. */
function judge(attempt: Attempt, candidate: Candidate, number: number): void {
  const { claim, outcome } = candidate;
  if (number === 1 || outcome === "captured") return;
  if (outcome === "written" || outcome === "missed") candidate.misses += 1;
  if (outcome === "slow" || candidate.misses >= MAX_MISSES || number === MAX_ATTEMPTS)
    claim.giveUp(explain(attempt, candidate));
}

function explain({ writers, limitMs }: Attempt, { claim, outcome }: Candidate): string {
  if (outcome === "slow" || outcome === "waiting") return explainSlow(limitMs);
  const exempt = writers.find(
    ({ claims, exemption }) => exemption !== undefined && claims.includes(claim.name),
  );
  if (exempt?.exemption !== undefined) return exempt.exemption;
  return outcome === "written"
    ? "something other than its pods kept writing to it"
    : `its files keep changing, and are too many to check in a pause of ${limitMs / 1000} s`;
}

function explainSlow(limitMs: number): string {
  return `copying what had changed needs a pause of more than ${limitMs / 1000} s`;
}

/** Lets each probe succeed once, so that the failures of two pauses do not add up. */
async function waitForProbes({ signal }: MomentRun, paused: readonly Writer[]): Promise<void> {
  const periodMs = Math.max(...paused.map(({ probePeriodMs }) => probePeriodMs));
  await interruptible(signal, delay(periodMs + HARMLESS_PAUSE_MS, undefined, { signal }));
}
