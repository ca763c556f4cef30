import { ignoreFailure } from "../../support/errors/failure.ts";
import { readLayoutImage } from "../../clients/registry/layout-image.ts";
import { listUnreadyPods, retryFailedPulls } from "../../clients/kubernetes/unready-pods.ts";
import { formatBytes, formatCount } from "../../support/format.ts";
import { checkContainer } from "./delivery/container-check.ts";
import type { Delivery, DeliveryCluster, ReleaseName } from "./delivery/delivery.ts";
import { assertForward, type LiveRelease } from "./delivery/live-release.ts";
import { type ManifestCommit, runCommitPhase } from "./delivery/manifest-commit.ts";
import { type PreflightOptions, type PreflightResult, runPreflight } from "./delivery/preflight.ts";
import { proveRelease } from "./delivery/prove-rollout.ts";
import { ensurePullAccess } from "./delivery/pull-access.ts";
import { adoptPushedImage, assertStillTagged } from "./delivery/pushed-image.ts";
import { createReceipt } from "./delivery/receipt.ts";
import { addTag, pushRelease, type PushSummary } from "./delivery/registry-push.ts";
import {
  readPageCount,
  readReleaseFacts,
  type ReleaseFacts,
  toReleaseFacts,
} from "./delivery/release-facts.ts";
import { DeliveryRun, GITOPS_STEP, REGISTRY_STEP } from "./delivery/run.ts";
import { type PackedRelease, releaseTag, sortableTag } from "./release.ts";
import { rollBackFailed } from "./rollback.ts";
import type { Receipt } from "./documents.ts";

export interface PublishOptions extends PreflightOptions {
  /**
   * Builds and packs the commit; only called if the release is not live yet. The number of live pages may still be
   * loading.
   */
  readonly build: (readLivePages: Promise<number | undefined>) => Promise<PackedRelease>;
  /** Repository in the same registry with the layers of the base image. */
  readonly mountFrom?: string | undefined;
  /** If the rollout fails, commit the previous release again. */
  readonly autoRollback: boolean;
}

/**
 * The release transaction. Before the commit in the manifests, nothing changes for visitors; after it, castle only
 * checks. After an interruption, another run continues from the state of registry and Git.
 * @throws CastleError whose exit code is that of the phase, and which says what is and what is not live
 */
export async function publish(delivery: Delivery, options: PublishOptions): Promise<Receipt> {
  const { source } = options;
  const { run, preflight } = await startRun(delivery, options);
  const { release, facts, pushed, warnings } = await ensureInRegistry(delivery, run, preflight, options);
  if (options.pushOnly === true) {
    const tagged = { ...release, tag: sortableTag(delivery.site.name, source) };
    await run.phase({ phase: "registry", step: "tag", title: "Sortable tag" }, () =>
      addTag(delivery, tagged),
    );
    const committed = { commit: preflight.tip ?? "", file: preflight.live.place.file, pushed: false };
    const outcome = { release: tagged, committed, proof: undefined, pushed, warnings };
    return { ...createReceipt(delivery, run, { action: "publish", ...outcome }), outcome: "pushed" };
  }
  await ensurePullAccess(delivery, run, { release, live: preflight.live });
  const committed =
    reuseCommit(run, preflight) ??
    (await runCommitPhase(delivery, run, {
      release,
      kind: "publish",
      subject: source.subject,
      known: { tip: { commit: preflight.tip }, live: preflight.live },
      guard: (live) =>
        live.tag === release.tag
          ? assertStillTagged(delivery, release)
          : assertForward(release.commit, live.commit, delivery.ancestry),
    }));
  const { cluster } = delivery;
  try {
    if (cluster !== undefined && !committed.pushed) await retryPulls(delivery, cluster, release, committed);
    const proof = await proveRelease(delivery, run, { release, committed, sync: preflight.sync, facts });
    return createReceipt(delivery, run, { action: "publish", release, committed, proof, pushed, warnings });
  } catch (error) {
    if (!options.autoRollback) throw error;
    throw await rollBackFailed(delivery, run, { error, release });
  }
}

export interface StartedRun {
  readonly run: DeliveryRun;
  readonly preflight: PreflightResult;
}

/** Starts a publication or its dry run with the preflight. */
export async function startRun(delivery: Delivery, options: PreflightOptions): Promise<StartedRun> {
  const run = new DeliveryRun(delivery, releaseTag(delivery.site.name, options.source.commit));
  const preflight = await run.phase({ phase: "source", step: "preflight", title: "Preflight" }, () =>
    runPreflight(delivery, run, options),
  );
  for (const message of preflight.warnings) delivery.report({ type: "warning", message });
  return { run, preflight };
}

/** Builds the release, and checks it against the live one and the manifests. */
export async function runBuildPhase(
  delivery: Delivery,
  run: DeliveryRun,
  live: LiveRelease,
  { build, pushOnly }: Pick<PublishOptions, "build" | "pushOnly">,
): Promise<PackedRelease> {
  const packed = await run.phase({ phase: "build", step: "build", title: "Build" }, async () => {
    const pages = run.within("registry", readPageCount(delivery, live));
    pages.catch(() => {});
    const release = await build(pages);
    return { ...release, detail: `${formatCount(release.pages, "page")}, ${release.digest.slice(7, 19)}` };
  });
  const unchecked = await run.within("gitops", checkContainer(delivery, live, packed, pushOnly));
  const warnings = [...packed.warnings, ...unchecked];
  // Reported before the push, so that the user can still stop it.
  for (const message of warnings) delivery.report({ type: "warning", message });
  return { ...packed, warnings };
}

/**
 * Without a new commit there are no new pods, and the present ones may wait for an image or a login that was missing
 * until now. Best effort, because the kubeconfig may not allow it: the rollout reports what still fails.
 */
async function retryPulls(
  { signal }: Delivery,
  { api }: DeliveryCluster,
  { digest }: ReleaseName,
  { place }: ManifestCommit,
): Promise<void> {
  const pods = (await listUnreadyPods(api, signal, place.object?.namespace).catch(ignoreFailure)) ?? [];
  const own = pods.filter(({ missingImage }) => missingImage?.endsWith(digest) === true);
  await retryFailedPulls(api, own, signal).catch(ignoreFailure);
}

/** The preflight has just read the commit, so there is no need to read it again. */
function reuseCommit(run: DeliveryRun, { current, tip, live }: PreflightResult): ManifestCommit | undefined {
  if (current === undefined || tip === undefined) return undefined;
  run.skip(GITOPS_STEP, "already up to date");
  run.progress.committed = tip;
  return { commit: tip, pushed: false, file: live.place.file, place: live.place };
}

interface PushedRelease {
  readonly release: ReleaseName;
  readonly facts: Promise<ReleaseFacts>;
  readonly pushed: PushSummary | undefined;
  /** Warnings of the preflight and the build, which were reported already. */
  readonly warnings: readonly string[];
}

async function ensureInRegistry(
  delivery: Delivery,
  run: DeliveryRun,
  preflight: PreflightResult,
  options: PublishOptions,
): Promise<PushedRelease> {
  const { current } = preflight;
  if (current !== undefined) {
    run.skip({ phase: "build", step: "build", title: "Build" }, `${current.tag} is already in the manifests`);
    run.progress.pushed = current.tag;
    const facts = readReleaseFacts(delivery, current);
    facts.catch(() => {});
    return { release: current, facts, pushed: undefined, warnings: preflight.warnings };
  }
  const packed = await runBuildPhase(delivery, run, preflight.live, options);
  const { adopted, ...pushed } = await run.phase(REGISTRY_STEP, async () => {
    const { tagged, ...done } = await pushRelease(delivery, packed, {
      mountFrom: options.mountFrom,
      onProgress: (done, total) =>
        delivery.report({ type: "progress", id: "publish-registry", message: "bytes", done, total }),
    });
    const adopted = tagged === packed.digest ? undefined : await adoptPushedImage(delivery, packed, tagged);
    return { ...done, adopted, detail: describePush(done) };
  });
  run.progress.pushed = packed.tag;
  const { config } = await readLayoutImage(packed.layout);
  const facts = adopted?.facts ?? toReleaseFacts(packed, config.digest);
  const warnings = [...preflight.warnings, ...packed.warnings, ...(adopted?.warnings ?? [])];
  return { release: facts, facts: Promise.resolve(facts), pushed, warnings };
}

function describePush({ written, uploaded, mounted, present }: PushSummary): string {
  if (!written) return "already has the release";
  return `${uploaded.blobs} blobs uploaded (${formatBytes(uploaded.bytes)}), ${present} present, ${mounted} mounted`;
}
