import { ignoreFailure } from "../../support/errors/failure.ts";
import type { KubernetesApi } from "../../clients/kubernetes/api.ts";
import { mergePatch, objectPath } from "../../clients/kubernetes/model/kind.ts";
import { isTerminating } from "../../clients/kubernetes/model/meta.ts";
import { listClaimNames, listClaims, Pods, UNFINISHED } from "../../clients/kubernetes/model/pod.ts";
import { list } from "../../clients/kubernetes/model/read.ts";
import { PersistentVolumeClaims } from "../../clients/kubernetes/model/storage.ts";
import {
  DaemonSets,
  type ReplicaSet,
  ReplicaSets,
  StatefulSets,
  type Workload,
} from "../../clients/kubernetes/model/workload.ts";
import { changeIfExists } from "../../clients/kubernetes/read-resource.ts";
import type { Claim } from "../../manifests/platform/storage/layout.ts";
import { WAKE_ANNOTATION, TEMPORARY_LABEL } from "../../formats/kubernetes-keys.ts";

/** A pod that uses a claim, or will when it starts. */
export interface Consumer {
  readonly claim: Claim;
  readonly pod: string;
  /** A controller creates it again after it is deleted. */
  readonly isManaged: boolean;
  readonly isTerminating: boolean;
  readonly graceSeconds: number;
  readonly nodeSelector: Record<string, string>;
  /** An empty key tolerates every taint. */
  readonly toleratedKeys: readonly string[];
}

/** The consumers of all claims. */
export async function listConsumers(api: KubernetesApi, signal: AbortSignal): Promise<readonly Consumer[]> {
  return (await list(api, Pods, { fieldSelector: UNFINISHED, signal })).flatMap((pod) => {
    const { metadata, spec } = pod;
    if (TEMPORARY_LABEL in metadata.labels) return [];
    return listClaims(pod).map(({ name, isEphemeral }) => ({
      claim: { namespace: metadata.namespace, name },
      pod: metadata.name,
      isManaged: !isEphemeral && metadata.ownerReferences.some(({ controller }) => controller),
      isTerminating: isTerminating(pod),
      graceSeconds: spec.terminationGracePeriodSeconds,
      nodeSelector: spec.nodeSelector,
      toleratedKeys: spec.tolerations.map(({ key }) => key),
    }));
  });
}

/**
 * A controller whose pods were refused backs off for up to 16 minutes, but reacts to any change of its object
 * immediately. Operators that create pods themselves usually watch the claim.
 * Best effort: if a webhook that is down refuses a change, the pods only start later.
 */
export async function wakeControllers(
  api: KubernetesApi,
  { namespace, name }: Claim,
  signal: AbortSignal,
): Promise<void> {
  const paths: string[] = [];
  for (const kind of [StatefulSets, ReplicaSets, DaemonSets]) {
    const listing = list<Workload | ReplicaSet>(api, kind, { namespace, signal });
    for (const { metadata, spec } of (await listing.catch(ignoreFailure)) ?? []) {
      const usesClaim =
        listClaimNames(spec.template.spec).includes(name) ||
        (kind === StatefulSets && name.replace(/-\d+$/, "").endsWith(`-${metadata.name}`));
      if (usesClaim && spec.replicas !== 0) paths.push(objectPath(kind, { namespace, name: metadata.name }));
    }
  }
  for (const path of [...paths, objectPath(PersistentVolumeClaims, { namespace, name })])
    await touch(api, path, signal).catch(ignoreFailure);
}

async function touch(api: KubernetesApi, path: string, signal: AbortSignal): Promise<void> {
  for (const value of ["true", null]) {
    const body = { metadata: { annotations: { [WAKE_ANNOTATION]: value } } };
    await changeIfExists(api, mergePatch(path, body, signal));
  }
}
