import { freemem } from "node:os";
import { z } from "zod";
import { estimateLabMemory, readHostMemory } from "../../cluster/hypervisor/preflight.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { ignoreFailure } from "../../support/errors/failure.ts";
import { Nodes } from "../../clients/kubernetes/model/core.ts";
import { objectPath } from "../../clients/kubernetes/model/kind.ts";
import { listOf } from "../../clients/kubernetes/model/meta.ts";
import type { Api } from "../../clients/kubernetes/model/read.ts";
import { readResource } from "../../clients/kubernetes/read-resource.ts";
import type { CastleRun } from "../../cluster/infrastructure/castle-run.ts";
import type { Castle } from "../../spec/castle.ts";
import { formatBytes } from "../../support/format.ts";
import type { SnapshotPod } from "../../cluster/backup/files/saved-pods.ts";

/** Every kubelet serves this, so it needs no metrics-server. */
const summaryShape = z.object({
  pods: listOf(
    z.object({
      podRef: z.object({ namespace: z.string(), name: z.string() }),
      memory: z.object({ workingSetBytes: z.number().optional() }).optional(),
    }),
  ),
});

/** The estimate for an empty lab includes these. */
const SYSTEM_POD = /^kube-system\/(?:kube-(?:apiserver|controller-manager|scheduler|proxy|flannel)|coredns)-/;

/** The bytes that the cluster's own pods use now. Warns of each node that does not report them. */
export async function measurePodMemory(
  { castle, report, signal }: Pick<CastleRun, "castle" | "report" | "signal">,
  api: Api,
): Promise<number> {
  const pods = await Promise.all(
    castle.nodes.map(async ({ name }) => {
      const path = `${objectPath(Nodes, { name })}/proxy/stats/summary?only_cpu_and_memory=true`;
      const summary = await readResource(api, { path, shape: summaryShape, signal }).catch(ignoreFailure);
      if (summary !== undefined) return summary.pods;
      report({
        type: "warning",
        message: `The twin may need more memory than estimated: ${name} does not report what its pods use`,
      });
      return [];
    }),
  );
  return pods
    .flat()
    .filter(({ podRef }) => !SYSTEM_POD.test(`${podRef.namespace}/${podRef.name}`))
    .reduce((sum, { memory }) => sum + (memory?.workingSetBytes ?? 0), 0);
}

/** Assumed for a pod that requests less, or nothing. */
const MIN_POD_BYTES = 64 * 1024 ** 2;

/** A backup does not record what pods use, so this adds up their requests. */
export function estimatePodMemory(pods: readonly SnapshotPod[], twin: Pick<Castle, "nodes">): number {
  return pods
    .filter(({ namespace, name, hasFinished }) => !hasFinished && !SYSTEM_POD.test(`${namespace}/${name}`))
    .filter(({ node }) => node === undefined || twin.nodes.some(({ name }) => name === node))
    .reduce((sum, { requested }) => sum + Math.max(requested, MIN_POD_BYTES), 0);
}

/** @param pods bytes @throws CastleError parts/memory */
export function assertTwinFits(
  twin: Castle,
  pods: number,
  hint: string,
  free = Math.min(readHostMemory(), freemem()),
): void {
  const wanted = estimateLabMemory(twin) + pods;
  if (free >= wanted) return;
  throw new CastleError("parts/memory", {
    message: `The twin needs about ${formatBytes(wanted)} of memory, including ${formatBytes(pods)} for the cluster's pods, but only ${formatBytes(free)} are available`,
    hint: `free up memory, rehearse on a larger machine, or ${hint}`,
    details: { free, wanted },
  });
}
