import { assessCondition, type Condition, type Verdict } from "../kubernetes/conditions.ts";

interface Reconciled {
  readonly metadata: { readonly generation?: number | undefined };
  readonly status: {
    readonly conditions: Condition[];
    readonly observedGeneration?: number | undefined;
    readonly lastAttemptedRevision?: string | undefined;
    /** Newest first. */
    readonly history: readonly {
      readonly lastReconciledStatus?: string | undefined;
      readonly metadata?: Readonly<Record<string, string>> | undefined;
    }[];
  };
}

/** Flux reports a source that it is still fetching like one that has failed. */
export const NO_ARTIFACT = /^SourceNotReady|source is not ready|artifact not found|no artifact available/i;
export const FETCH_TIMEOUT_MS = 60_000;

/** @param age milliseconds since the Ready condition changed */
export function isFetchingSource({ words }: Verdict, age: number): boolean {
  return NO_ARTIFACT.test(words) && age < FETCH_TIMEOUT_MS;
}

/** The Ready condition. A Kustomization clears its error while it repeats failed health checks, which takes minutes. */
export function assessFluxObject(object: Reconciled): Verdict {
  const {
    conditions,
    history: [last],
    lastAttemptedRevision,
  } = object.status;
  const condition = conditions.find(({ type, status }) => type === "Ready" && status === "Unknown");
  const hasFailed =
    last?.lastReconciledStatus === "HealthCheckFailed" &&
    last.metadata?.["revision"] === lastAttemptedRevision;
  if (condition === undefined || !hasFailed) return assessCondition(object, "Ready");
  const words = "HealthCheckFailed: the last health check failed, and Flux is running it again";
  return { kind: "false", words, final: false, condition };
}

/** Helm's own error, where the Ready condition only reports a rollback or the number of attempts. */
export function findReleaseError({ status }: Reconciled, { words }: Verdict): string | undefined {
  if (!/^(?:RetriesExceeded|MissingRollbackTarget|(?:Rollback|Uninstall)Succeeded)/.test(words))
    return undefined;
  return status.conditions.find(
    (one) => ["Released", "TestSuccess"].includes(one.type) && one.status === "False",
  )?.message;
}
