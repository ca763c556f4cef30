import { listClaimNames, type Pod, Pods, UNFINISHED } from "../../../clients/kubernetes/model/pod.ts";
import { list } from "../../../clients/kubernetes/model/read.ts";
import { formatClaim } from "../../../manifests/platform/storage/layout.ts";
import { findHook } from "./backup-hooks.ts";
import { describeWriter, type Writer } from "./point-in-time/writers.ts";
import type { Hook } from "./run-hooks.ts";
import type { SnapshotRun } from "./take-snapshot.ts";

/** Claims whose snapshots are of the same moment. Each is NAMESPACE/CLAIM. */
export interface ClaimGroup {
  readonly claims: readonly string[];
  readonly hooks: readonly Hook[];
  /** A pod asks for that, or a killed backup has left its pods stopped. */
  readonly isStopped: boolean;
  /** For each pod, those of the claims that it may write to. */
  readonly written: readonly (readonly string[])[];
}

export async function listClaimGroups(
  run: SnapshotRun,
  claims: readonly string[],
): Promise<readonly ClaimGroup[]> {
  if (claims.length === 0) return [];
  const pods = await list(run.api, Pods, { fieldSelector: UNFINISHED, signal: run.signal });
  return groupClaims(
    claims,
    pods,
    run.leftovers.map(({ claim }) => formatClaim(claim)),
  );
}

/**
 * A pod that has started since the groups were formed may have written to claims of several, at different moments.
 * @returns the reason for each of those claims
 */
export function findSplitClaims(
  groups: readonly ClaimGroup[],
  writers: readonly Writer[],
): ReadonlyMap<string, string> {
  const plain = groups.filter(({ hooks, isStopped }) => hooks.length === 0 && !isStopped);
  return new Map(
    writers
      .filter(
        ({ claims }) =>
          plain.filter((group) => group.claims.some((claim) => claims.includes(claim))).length > 1,
      )
      .flatMap(({ name, claims }) =>
        claims.map((claim) => [
          claim,
          `pod ${name} started during the backup, and writes to other claims too`,
        ]),
      ),
  );
}

/**
 * Joins the claims of each pod. Those of a pod with an annotation join no further claims through a pod without one,
 * because that would lengthen the time for which it is stopped, or between its commands.
 * @param stopped the claims whose pods are stopped already
 */
export function groupClaims(
  claims: readonly string[],
  pods: readonly Pod[],
  stopped: readonly string[],
): readonly ClaimGroup[] {
  const hooks = pods.flatMap((pod) => findHook(pod) ?? []);
  const annotated = new Set([...hooks.flatMap((hook) => hook.claims), ...stopped]);
  const used = pods.map(({ metadata, spec }) =>
    listClaimNames(spec).map((name) => `${metadata.namespace}/${name}`),
  );
  const written = pods.flatMap((pod) => describeWriter(pod, []) ?? []).map((writer) => writer.claims);
  let groups = claims.map((claim) => [claim]);
  for (const link of [
    ...hooks.map((hook) => hook.claims),
    ...used.map((own) => own.filter((claim) => !annotated.has(claim))),
  ]) {
    const joined = groups.filter((group) => group.some((claim) => link.includes(claim)));
    if (joined.length > 1) groups = [...groups.filter((group) => !joined.includes(group)), joined.flat()];
  }
  return groups.map((group) => {
    const own = hooks.filter((hook) => hook.claims.some((claim) => group.includes(claim)));
    return {
      claims: group,
      hooks: own,
      isStopped: own.some(({ stops }) => stops === true) || group.some((claim) => stopped.includes(claim)),
      written: written
        .map((one) => one.filter((claim) => group.includes(claim)))
        .filter(({ length }) => length > 0),
    };
  });
}
