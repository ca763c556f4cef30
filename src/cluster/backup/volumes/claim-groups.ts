import { listClaimNames, type Pod } from "../../../clients/kubernetes/model/pod.ts";
import { findHook } from "./backup-hooks.ts";
import type { Hook } from "./run-hooks.ts";

/** Claims whose snapshots are of the same moment. Each is NAMESPACE/CLAIM. */
export interface ClaimGroup {
  readonly claims: readonly string[];
  readonly hooks: readonly Hook[];
  /** A pod asks for that, or a killed backup has left its pods stopped. */
  readonly isStopped: boolean;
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
    };
  });
}
