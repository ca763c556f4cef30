import type { Check, Checks } from "./checks.ts";
import type { Scope } from "./scope.ts";
import type { ChangeRehearsal, RehearsalNote, RehearsalStage } from "../documents.ts";

interface ClaimState {
  readonly uid: string;
  readonly volume?: string | undefined;
  /** The backup does not know it. */
  readonly isNew?: boolean;
  /** The workloads that mount it. */
  readonly users: readonly string[];
}

export interface StageResult {
  readonly checks: Checks;
  /** By KIND NAMESPACE/NAME. */
  readonly claims: ReadonlyMap<string, ClaimState>;
  /** What still waits has failed too. Otherwise, the stage ended before it could finish. */
  readonly isTimedOut: boolean;
}

/** @param object KIND NAMESPACE/NAME */
export function parseNamespace(object: string): string {
  return / (.*)\//.exec(object)?.[1] ?? "";
}

function listNotes({ checks }: StageResult, ...states: Check["state"][]): readonly RehearsalNote[] {
  return [...checks]
    .filter(([, { state }]) => states.includes(state))
    .map(([object, { message, log }]) => ({ object, message, log }));
}

/**
 * Lists the workloads that started empty on the twin because their claim is newer than the backup. A database with only
 * a new replica does not count.
 */
function listEmptyWorkloads({ claims }: StageResult): readonly RehearsalNote[] {
  const restored = new Set([...claims.values()].flatMap(({ isNew, users }) => (isNew ? [] : users)));
  return [...claims].flatMap(([claim, { isNew, users }]) =>
    users
      .filter((user) => isNew && (user.startsWith("Deployment ") || !restored.has(user)))
      .map((object) => ({ object, message: `${claim} is newer than the backup; run castle backup` })),
  );
}

function judgeStage(scope: Scope, base: StageResult, stage: StageResult): RehearsalStage {
  const failures = [
    ...listNotes(stage, "failed", "failing"),
    ...(stage.isTimedOut ? listNotes(stage, "waiting") : []),
    ...findLostClaims(base, stage),
  ];
  if (failures.length > 0) return { outcome: "failed", failures };
  const isChanged = ({ object }: RehearsalNote) => scope.changed.has(object) || scope.active.has(object);
  // A workload that did not change may still use a database or a setting that did.
  const hasGap =
    scope.untested.length + listEmptyWorkloads(base).length > 0 ||
    listNotes(stage, "idle").some(isChanged) ||
    listNotes(stage, "blocked").some(
      (note) =>
        isChanged(note) || [...scope.tested, ...scope.operators].includes(parseNamespace(note.object)),
    );
  return { outcome: hasGap ? "untested" : "passed", failures };
}

/** A claim that is removed with its application is in the diff's own report, where it can be acknowledged. */
function findLostClaims(base: StageResult, { claims, checks }: StageResult): readonly RehearsalNote[] {
  return [...base.claims].flatMap(([object, { uid, volume, users }]) => {
    const found = claims.get(object);
    if (found !== undefined)
      return found.uid === uid || (volume !== undefined && found.volume === volume)
        ? []
        : { object, message: "it was deleted and created again" };
    const user = users.find((name) => checks.has(name));
    return user === undefined ? [] : { object, message: `it was deleted, and ${user} had its data there` };
  });
}

export function judgeRehearsal(
  scope: Scope,
  { base, change, revert }: Readonly<Record<"base" | "change" | "revert", StageResult>>,
): Omit<ChangeRehearsal, "backup"> {
  const [changed, reverted] = [judgeStage(scope, base, change), judgeStage(scope, base, revert)];
  const untested = [
    ...scope.untested,
    ...listEmptyWorkloads(base),
    ...listNotes(revert, "blocked"),
    ...listNotes(change, "blocked", "idle"),
  ];
  const isJudged = ({ object }: RehearsalNote) =>
    scope.changed.has(object) || scope.tested.has(parseNamespace(object));
  return {
    namespaces: [...scope.running].toSorted(),
    // After a failure, a workload that is ready may still run its old version.
    passed:
      changed.outcome === "failed"
        ? []
        : listNotes(change, "ok").filter(
            (note) => isJudged(note) && !untested.some(({ object }) => object === note.object),
          ),
    untested: [...new Map(untested.map((note) => [note.object, note])).values()],
    change: changed,
    // The revert of a change that did not run shows nothing.
    revert: changed.outcome === "untested" && reverted.outcome === "passed" ? changed : reverted,
  };
}
