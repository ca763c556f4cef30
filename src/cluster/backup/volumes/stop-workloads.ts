import { CastleError } from "../../../support/errors/castle-error.ts";
import { type Report, runStep } from "../../../support/journal/step.ts";
import type { KubernetesApi } from "../../../clients/kubernetes/api.ts";
import { Pods } from "../../../clients/kubernetes/model/pod.ts";
import { remove } from "../../../clients/kubernetes/model/read.ts";
import { poll } from "../../../support/poll.ts";
import { type Consumer, listConsumers } from "../../volumes/consumers.ts";
import { placeHolds, releaseHolds } from "./holds.ts";
import { type Claim, formatClaim } from "../../../manifests/platform/storage/layout.ts";
import { isSameClaim } from "../../volumes/names.ts";

export interface VolumeAccess {
  readonly api: KubernetesApi;
  readonly report: Report;
  readonly signal: AbortSignal;
}

interface StopRequest {
  /** They need not exist. */
  readonly claims: readonly Claim[];
  /** The command that resumes after a kill. The events of the stopped workloads show it. */
  readonly command: string;
}

/** Added to the pods' own grace period. */
const STOP_TIMEOUT_MS = 60_000;
const CLEANUP_TIMEOUT_MS = 15_000;

/**
 * Runs work while no pod uses the claims. Pods can start again afterward, also after an error or interruption. After a
 * kill they stay stopped until the next run, or `castle up`.
 * @throws CastleError volume/in-use, kubernetes/…
 */
export async function withWorkloadsStopped<T>(
  access: VolumeAccess,
  { claims, command }: StopRequest,
  work: () => Promise<T>,
): Promise<T> {
  const { api, report, signal } = access;
  if (claims.length === 0) return work();
  const pods = await listStoppablePods(access, claims);
  const holds = claims.map((claim) => ({ claim, command }));
  let result: T;
  try {
    await runStep(report, { id: "volume-stop", title: "Pods stopped" }, async () => {
      await placeHolds(api, holds, signal);
      await stopPods(access, claims);
      return { detail: formatPods(pods) || "none running" };
    });
    result = await work();
  } catch (error) {
    await releaseHolds(api, holds, AbortSignal.timeout(CLEANUP_TIMEOUT_MS)).catch(() =>
      report({
        type: "warning",
        message: `The pods of ${claims.map(formatClaim).join(", ")} stay stopped`,
        hint: command,
      }),
    );
    throw error;
  }
  await runStep(report, { id: "volume-start", title: "Pods can start again" }, async () => {
    await releaseHolds(api, holds, signal);
    return {};
  });
  return result;
}

/** The pods that use the claims. @throws CastleError volume/in-use if one of them would not come back */
export async function listStoppablePods(
  { api, signal }: VolumeAccess,
  claims: readonly Claim[],
): Promise<readonly Consumer[]> {
  const pods = (await listConsumers(api, signal)).filter((pod) =>
    claims.some((claim) => isSameClaim(claim, pod.claim)),
  );
  const bare = pods.find(({ isManaged, isTerminating }) => !isManaged && !isTerminating);
  if (bare === undefined) return pods;
  throw new CastleError("volume/in-use", {
    message: `The pod ${bare.pod} uses ${formatClaim(bare.claim)}, and no controller would recreate it`,
    hint: `delete it first: castle kubectl -- -n ${bare.claim.namespace} delete pod ${bare.pod}`,
  });
}

/** Deletes the pods of claims that have a hold, and waits for them. @throws CastleError volume/in-use */
export async function stopPods(access: VolumeAccess, claims: readonly Claim[]): Promise<void> {
  const { api, report, signal } = access;
  let left = await listStoppablePods(access, claims);
  if (left.length === 0) return;
  const graceSeconds = Math.max(...left.map((pod) => pod.graceSeconds));
  await poll(
    async () => {
      left = await listStoppablePods(access, claims);
      if (left.length === 0) return true;
      for (const { claim, pod } of left.filter(({ isTerminating }) => !isTerminating)) {
        report({ type: "progress", id: "volume-stop", message: `waiting for ${pod}` });
        await remove(api, Pods, { namespace: claim.namespace, name: pod, signal });
      }
      return undefined;
    },
    {
      interval: 300,
      maxInterval: 2_000,
      timeout: graceSeconds * 1000 + STOP_TIMEOUT_MS,
      signal,
      onTimeout: () =>
        new CastleError("volume/in-use", {
          message: `${formatPods(left)} did not stop`,
          hint: "castle status shows whether the node is running; then run the same command again",
        }),
    },
  );
}

function formatPods(pods: readonly Consumer[]): string {
  return [...new Set(pods.map(({ claim, pod }) => `${claim.namespace}/${pod}`))].join(", ");
}
