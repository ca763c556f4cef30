import { z } from "zod";
import type { KubernetesApi } from "../kubernetes/api.ts";
import { applyObjects } from "../kubernetes/apply.ts";
import { Bindings, Policies } from "../kubernetes/model/admission.ts";
import { defineKind, type ObjectOf } from "../kubernetes/model/kind.ts";
import {
  conditions,
  count,
  findCondition,
  flag,
  formatId,
  isReady,
  listOf,
  optionalText,
  struct,
  text,
} from "../kubernetes/model/meta.ts";
import { find, list, listIfServed, remove } from "../kubernetes/model/read.ts";
import { PersistentVolumeClaims } from "../kubernetes/model/storage.ts";
import { parseJson } from "../../support/json.ts";
import { SCOPE_ANNOTATION } from "../../formats/kubernetes-keys.ts";
import { findDeployer, HelmReleases, Kustomizations } from "./model.ts";
import { buildRemediationPolicy, findDeadline, POLICY_NAME, SUCCEEDED } from "./remediation-policy.ts";
import { type Scope, scopeShape } from "../../formats/cluster/remediation-scope.ts";
import { requestReconcile } from "./request.ts";

const actionShape = struct({
  strategy: struct({ name: text }),
  remediation: struct({ strategy: text }),
});
const Releases = defineKind(HelmReleases.apiVersion, HelmReleases.kind, {
  spec: z.object({
    suspend: flag,
    targetNamespace: optionalText,
    install: actionShape,
    upgrade: actionShape,
  }),
  status: struct({
    conditions,
    installFailures: count,
    upgradeFailures: count,
    history: listOf(z.object({ version: count, status: text })),
  }),
});
type Release = ObjectOf<typeof Releases>;

/**
 * Makes Flux retry every HelmRelease that fails, instead of uninstalling it, rolling it back, or giving up. That includes
 * releases without a held claim, because they may be waiting for a database that has one.
 */
export async function pauseRemediation(
  api: KubernetesApi,
  signal: AbortSignal,
  { isNewCluster = false } = {},
): Promise<void> {
  const earlier = await readScope(api, signal);
  const scope = {
    isNewCluster: isNewCluster || (earlier?.isNewCluster === true && isRecent(earlier)),
    releases: earlier?.releases ?? {},
  };
  await applyObjects(api, buildRemediationPolicy(scope), { force: true, signal });
}

/**
 * Ends the backoff of what has failed while pods were held. Best effort: Flux also retries by itself.
 * @param namespaces those of the claims whose pods can start again
 * @param isLast no other claim is held
 */
export async function retryReleases(
  api: KubernetesApi,
  { namespaces, isLast }: { readonly namespaces: readonly string[]; readonly isLast: boolean },
  signal: AbortSignal,
): Promise<void> {
  const request = new Date().toISOString();
  for (const release of (await listIfServed(api, Releases, { signal })) ?? []) {
    const { metadata, spec } = release;
    const isRelated = namespaces.includes(spec.targetNamespace ?? metadata.namespace);
    // A request cancels a running attempt, so a first one is left alone.
    if (spec.suspend || findCondition(release, "Released", "False") === undefined) continue;
    // An upgrade that failed before the hold may be the reason for the restore, and must not run again.
    const isDue = isRemediated(release) ? isRelated && findRevision(release) === 0 : isRelated || isLast;
    if (isDue) await requestReconcile(api, { ...release, resets: isRemediated(release) }, request, signal);
  }
  if (!isLast) return;
  for (const one of (await listIfServed(api, Kustomizations, { signal })) ?? [])
    if (!one.spec.suspend && findCondition(one, "Ready", "False")?.reason === "HealthCheckFailed")
      await requestReconcile(api, one, request, signal);
}

/**
 * Once no claim is held, limits the pause to the releases that have yet to succeed, and removes the policy if there are
 * none. A later call removes the releases that have succeeded since.
 */
export async function resumeRemediation(api: KubernetesApi, signal: AbortSignal): Promise<void> {
  const earlier = await readScope(api, signal);
  if (earlier === undefined) return;
  const scope = {
    ended: earlier.ended ?? new Date().toISOString(),
    isNewCluster: earlier.isNewCluster && isRecent(earlier),
    releases: await listPending(api, earlier, signal),
  };
  if (scope.isNewCluster || Object.keys(scope.releases).length > 0) {
    await applyObjects(api, buildRemediationPolicy(scope), { force: true, signal });
    return;
  }
  for (const kind of [Bindings, Policies]) await remove(api, kind, { name: POLICY_NAME, signal });
}

async function listPending(
  api: KubernetesApi,
  scope: Scope,
  signal: AbortSignal,
): Promise<Scope["releases"]> {
  const releases = (await listIfServed(api, Releases, { signal })) ?? [];
  const isEnding = scope.ended === undefined;
  const pending: Scope["releases"] = {};
  for (const release of releases.filter((one) => !onlyRetries(one))) {
    const [id, revision] = [formatId(release), findRevision(release)];
    const known = isEnding ? revision : scope.releases[id];
    const isAtRisk = isReady(release)
      ? // Flux may start an upgrade before the pods are ready.
        release.spec.upgrade.remediation.strategy === "uninstall" && isRecent(scope)
      : revision === 0 || !isRemediated(release);
    if (known !== undefined && isAtRisk) pending[id] = known;
  }
  // A claim may wait longer than a day for its release.
  for (const { metadata } of await list(api, PersistentVolumeClaims, { signal })) {
    const owner = findDeployer(metadata, "HelmRelease");
    const id = `${owner?.namespace}/${owner?.name}`;
    const isAwaited = owner !== undefined && (scope.isNewCluster || id in scope.releases);
    if (isAwaited && releases.every((one) => formatId(one) !== id)) pending[id] = 0;
  }
  return pending;
}

export async function isRemediationPaused(api: KubernetesApi, signal: AbortSignal): Promise<boolean> {
  return (await readScope(api, signal)) !== undefined;
}

async function readScope(api: KubernetesApi, signal: AbortSignal): Promise<Scope | undefined> {
  const policy = await find(api, Policies, { name: POLICY_NAME, signal });
  if (policy === undefined) return undefined;
  const stored = scopeShape.safeParse(parseJson(policy.metadata.annotations[SCOPE_ANNOTATION] ?? "")).data;
  return stored ?? { isNewCluster: true, releases: {} };
}

function isRecent({ ended }: Scope): boolean {
  return ended === undefined || Date.now() < findDeadline(ended).getTime();
}

/** The last revision that has succeeded, or 0. */
function findRevision({ status }: Release): number {
  return Math.max(0, ...status.history.flatMap((one) => (SUCCEEDED.includes(one.status) ? one.version : [])));
}

function onlyRetries({ spec }: Release): boolean {
  return [spec.install, spec.upgrade].every(({ strategy }) => strategy.name === "RetryOnFailure");
}

/** Whether it has failed before the pause, so that Flux has followed its remediation. */
function isRemediated(release: Release): boolean {
  return !onlyRetries(release) && release.status.installFailures + release.status.upgradeFailures > 0;
}
