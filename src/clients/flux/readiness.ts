import { assessCondition, type Verdict } from "../kubernetes/conditions.ts";
import { findCondition, formatId } from "../kubernetes/model/meta.ts";
import type { FluxObject } from "./model.ts";

/** The result of Flux's current attempt. A wait uses this, because the retry that is running may succeed. */
export function assessAttempt(object: FluxObject): Verdict {
  return assessCondition(object, "Ready");
}

/**
 * Whether an object is ready, for every command that reports it. Unlike `assessAttempt`, this keeps the error that a
 * Kustomization clears while it repeats failed health checks, which takes minutes.
 */
export function assessFluxObject(object: FluxObject): Verdict {
  const [last] = object.status.history;
  const condition = findCondition(object, "Ready", "Unknown");
  const hasFailed =
    last?.lastReconciledStatus === "HealthCheckFailed" &&
    last.metadata["revision"] === object.status.lastAttemptedRevision;
  if (condition === undefined || !hasFailed) return assessAttempt(object);
  const words = "HealthCheckFailed: the last health check failed, and Flux is running it again";
  return { kind: "false", words, final: false, condition };
}

/**
 * A Kustomization is Unknown during each of its runs, and only its history shows how the previous one ended.
 * @returns undefined if it has not finished a run
 */
export function hasLastRunSucceeded({ status }: FluxObject): boolean | undefined {
  const result = status.history[0]?.lastReconciledStatus;
  return result === undefined ? undefined : result === "ReconciliationSucceeded";
}

/** Flux reports a source that it is still fetching like one that has failed. */
export const NO_ARTIFACT = /^SourceNotReady|source is not ready|artifact not found|no artifact available/i;
export const FETCH_TIMEOUT_MS = 60_000;

/** @param age milliseconds since the Ready condition changed */
export function isFetchingSource({ words }: Verdict, age: number): boolean {
  return NO_ARTIFACT.test(words) && age < FETCH_TIMEOUT_MS;
}

/** Helm's own error, where the Ready condition only reports a rollback or the number of attempts. */
export function findReleaseError(object: FluxObject, { words }: Verdict): string | undefined {
  if (!/^(?:RetriesExceeded|MissingRollbackTarget|(?:Rollback|Uninstall)Succeeded)/.test(words))
    return undefined;
  return object.status.conditions.find(
    (one) => ["Released", "TestSuccess"].includes(one.type) && one.status === "False",
  )?.message;
}

export function isWaitingForDependency(object: FluxObject): boolean {
  return findCondition(object, "Ready")?.reason === "DependencyNotReady";
}

/** The failed object that this one waits for, directly or through others. Flux only reports "dependency is not ready". */
export function findFailedDependency<T extends FluxObject>(object: T, all: readonly T[]): T | undefined {
  const chain = new Set([object]);
  for (const one of chain) {
    if (one !== object && assessAttempt(one).kind === "false") return one;
    if (!isWaitingForDependency(one)) continue;
    const message = findCondition(one, "Ready")?.message ?? "";
    const next = all.find((other) => other.kind === one.kind && message.includes(`'${formatId(other)}'`));
    if (next !== undefined) chain.add(next);
  }
  return undefined;
}

/** Whether Flux's message says that the manifests are wrong, so that a retry cannot help. */
export function isInvalidManifest(message: string): boolean {
  return /\bBuildFailed: (?!.*(?:timeout|dial tcp))|dry-run failed \(Invalid\)|failed to create typed patch/.test(
    message,
  );
}

/** A retry helps only if something else installs the kind's definition. */
export function isUnknownKind(message: string): boolean {
  return message.includes("no matches for kind");
}

/** What to do about Flux's message, if it shows the cause. */
export function adviseOnFailure(message: string): string | undefined {
  const webhook = /failed calling webhook "([^"]+)"/.exec(message)?.[1];
  if (webhook !== undefined)
    return `the admission webhook ${webhook} does not respond: repair the application that serves it, or delete its webhook configuration; castle health shows both`;
  if (isInvalidManifest(message) || isUnknownKind(message))
    return "correct or remove the manifest in the GitOps repository, push, and run the command again";
  return undefined;
}
