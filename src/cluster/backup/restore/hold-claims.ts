import type { KubernetesApi } from "../../../clients/kubernetes/api.ts";
import { Nodes } from "../../../clients/kubernetes/model/core.ts";
import { isReady } from "../../../clients/kubernetes/model/meta.ts";
import { findOwner, listClaimNames, Pods, UNFINISHED } from "../../../clients/kubernetes/model/pod.ts";
import { list, remove } from "../../../clients/kubernetes/model/read.ts";
import type { CastleRun } from "../../infrastructure/castle-run.ts";
import { type Effect, selectAffected } from "../../infrastructure/effects.ts";
import { toRecovery } from "./restore-effects.ts";
import { nameSaved, readDefinitions } from "../volumes/claims/definitions.ts";
import { listRecoveries, placeRecoveries, type RecoveryHold } from "../volumes/holds.ts";
import { formatClaim } from "../../../manifests/platform/storage/layout.ts";
import { locateVolumes } from "../../volumes/locations.ts";
import { isGoneWith, listEmptied } from "../loss/lost-claims.ts";

export function listHeldClaims(effects: readonly Effect[]): readonly string[] {
  const claims = effects.flatMap((one) =>
    one.kind === "restore-volume" || one.kind === "check-volume" ? one.claim : [],
  );
  return [...new Set(claims)];
}

/**
 * Keeps the pods of the claims in these effects from starting without their data.
 * @param options.drains the nodes that the effects remove will still be drained
 */
export async function holdClaims(
  { castle, signal }: CastleRun,
  api: KubernetesApi,
  effects: readonly Effect[],
  { drains }: { readonly drains: boolean },
): Promise<readonly RecoveryHold[]> {
  const names = listHeldClaims(effects);
  if (names.length === 0) return [];
  const earlier = await listRecoveries(api, signal);
  const recoveries = (await readDefinitions(api, signal))
    .filter((one) => names.includes(nameSaved(one)))
    .map(
      (saved) =>
        earlier.find(({ claim }) => formatClaim(claim) === nameSaved(saved))?.recovery ?? {
          ...toRecovery(saved, effects),
          isLost: true,
        },
    );
  const holds = await placeRecoveries(api, recoveries, signal);
  const emptied = listEmptied(castle, effects);
  const gone = (await locateVolumes(api, signal)).filter((one) => isGoneWith(one, emptied));
  // No drain removes the pods of a node that is down, and a new machine with its name would start them.
  const ready = (await list(api, Nodes, { signal })).filter(isReady).map(({ metadata }) => metadata);
  const drained = selectAffected(drains ? ready : [], effects, "drain", "delete-machine", "EPHEMERAL");
  for (const pod of await list(api, Pods, { fieldSelector: UNFINISHED, signal })) {
    const { metadata, spec } = pod;
    const used = listClaimNames(spec)
      .map((name) => `${metadata.namespace}/${name}`)
      .filter((claim) => names.includes(claim));
    // On a node that stays, a pod keeps running unless its data is known to be lost.
    const isAffected =
      spec.nodeName === undefined ||
      emptied.includes(spec.nodeName) ||
      gone.some(({ claim }) => used.includes(claim));
    const isDrained =
      drained.some(({ name }) => name === spec.nodeName) && findOwner(pod)?.kind !== "DaemonSet";
    if (used.length > 0 && isAffected && !isDrained) await remove(api, Pods, { ...metadata, signal });
  }
  return holds;
}
