import { z } from "zod";
import type { KubernetesApi } from "../kubernetes/api.ts";
import { changeIfExists, readResource } from "../kubernetes/read-resource.ts";
import type { Claim } from "./layout.ts";
import { claimPath } from "./persistent-volumes.ts";

/** A pod that uses a claim, or will when it starts. */
export interface Consumer {
  readonly claim: Claim;
  readonly pod: string;
  /** A controller creates it again after it is deleted. */
  readonly isManaged: boolean;
  readonly isTerminating: boolean;
  readonly graceSeconds: number;
  readonly nodeSelector: Readonly<Record<string, string>>;
  /** An empty key tolerates every taint. */
  readonly toleratedKeys: readonly string[];
}

const podSpecShape = z.object({
  terminationGracePeriodSeconds: z.number().default(30),
  nodeSelector: z.record(z.string(), z.string()).default({}),
  tolerations: z.array(z.object({ key: z.string().default("") })).default([]),
  volumes: z
    .array(
      z.object({
        name: z.string(),
        persistentVolumeClaim: z.object({ claimName: z.string() }).optional(),
        ephemeral: z.object({}).optional(),
      }),
    )
    .default([]),
});
const podsShape = z.object({
  items: z.array(
    z.object({
      metadata: z.object({
        namespace: z.string(),
        name: z.string(),
        deletionTimestamp: z.string().optional(),
        ownerReferences: z.array(z.object({ controller: z.boolean().optional() })).default([]),
      }),
      spec: podSpecShape,
    }),
  ),
});
const workloadsShape = z.object({
  items: z.array(
    z.object({
      metadata: z.object({ name: z.string() }),
      spec: z.object({ replicas: z.number().optional(), template: z.object({ spec: podSpecShape }) }),
    }),
  ),
});

/** The consumers of all claims. */
export async function listConsumers(api: KubernetesApi, signal: AbortSignal): Promise<readonly Consumer[]> {
  const path = "/api/v1/pods?fieldSelector=status.phase!=Succeeded,status.phase!=Failed";
  const { items } = await readResource(api, { path, shape: podsShape, signal });
  return items.flatMap(({ metadata, spec }) =>
    spec.volumes.flatMap(({ name: volume, persistentVolumeClaim, ephemeral }) => {
      const name = ephemeral === undefined ? persistentVolumeClaim?.claimName : `${metadata.name}-${volume}`;
      if (name === undefined) return [];
      return {
        claim: { namespace: metadata.namespace, name },
        pod: metadata.name,
        // An ephemeral volume's claim goes with its pod.
        isManaged:
          ephemeral === undefined && metadata.ownerReferences.some(({ controller }) => controller === true),
        isTerminating: metadata.deletionTimestamp !== undefined,
        graceSeconds: spec.terminationGracePeriodSeconds,
        nodeSelector: spec.nodeSelector,
        toleratedKeys: spec.tolerations.map(({ key }) => key),
      };
    }),
  );
}

/**
 * A controller whose pods were refused backs off for up to 16 minutes, but reacts to any change of its object
 * immediately. Operators that create pods themselves usually watch the claim.
 */
export async function wakeControllers(
  api: KubernetesApi,
  { namespace, name }: Claim,
  signal: AbortSignal,
): Promise<void> {
  const paths = [claimPath({ namespace, name })];
  for (const kind of ["statefulsets", "replicasets", "daemonsets"]) {
    const path = `/apis/apps/v1/namespaces/${namespace}/${kind}`;
    for (const { metadata, spec } of (await readResource(api, { path, shape: workloadsShape, signal }))
      .items) {
      const usesClaim =
        spec.template.spec.volumes.some((volume) => volume.persistentVolumeClaim?.claimName === name) ||
        (kind === "statefulsets" && name.replace(/-\d+$/, "").endsWith(`-${metadata.name}`));
      if (usesClaim && spec.replicas !== 0) paths.push(`${path}/${metadata.name}`);
    }
  }
  for (const path of paths) {
    for (const value of ["true", null]) {
      const body = { metadata: { annotations: { "castle.dev/wake": value } } };
      await changeIfExists(api, {
        method: "PATCH",
        contentType: "application/merge-patch+json",
        path,
        body,
        signal,
      });
    }
  }
}
