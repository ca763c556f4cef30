import { posix } from "node:path";
import { CastleError } from "../../../support/errors/castle-error.ts";
import {
  findReferenced,
  type FluxObject,
  GitRepositories,
  type GitRepository,
  type Kustomization,
  Kustomizations,
  revisionCommit,
} from "../../../clients/flux/model.ts";
import {
  adviseOnFailure,
  assessAttempt,
  findFailedDependency,
  isUnknownKind,
} from "../../../clients/flux/readiness.ts";
import { normalizeAddress } from "../../../clients/git/address.ts";
import type { RemoteName } from "../../../clients/git/failure.ts";
import { findCondition } from "../../../clients/kubernetes/model/meta.ts";
import { listIfServed } from "../../../clients/kubernetes/model/read.ts";
import { objectName } from "../../../clients/kubernetes/object.ts";
import { poll } from "../../../support/poll.ts";
import { quoteMessage } from "../../../support/quote.ts";
import type { DeliveryCluster } from "./delivery.ts";

/** Milliseconds for which the preflight waits for Flux to recover. Nothing has been changed yet, so it fails early. */
const RECOVERY_TIMEOUT_MS = 5_000;

/** The Flux objects that apply a file of the repository. */
export interface FluxSync {
  readonly source: GitRepository;
  readonly kustomizations: readonly Kustomization[];
  /** Problems that this release may fix, or that do not keep it from being applied. */
  readonly warnings: readonly string[];
  /** The current error, if they cannot apply a release now; Flux retries by itself. */
  readonly refusal: CastleError | undefined;
}

/** All sources and Kustomizations of a cluster. */
export interface FluxObjects {
  readonly sources: readonly GitRepository[];
  readonly kustomizations: readonly Kustomization[];
  /** The GitRepository that follows the manifests; by default castle finds it by URL and branch. */
  readonly configured: DeliveryCluster["source"];
}

/** Empty for a cluster without Flux. @throws CastleError kubernetes/unreachable, kubernetes/refused */
export async function readFluxObjects(
  { api, source: configured }: DeliveryCluster,
  signal: AbortSignal,
): Promise<FluxObjects> {
  const [sources = [], kustomizations = []] = await Promise.all([
    listIfServed(api, GitRepositories, { signal }),
    listIfServed(api, Kustomizations, { signal }),
  ]);
  return {
    sources,
    kustomizations,
    configured,
  };
}

/**
 * Finds the objects that apply the file. Fails if none of them would ever apply the release.
 * @param tip the branch's last commit, which may have fixed the error of an earlier one
 * @throws CastleError publish/flux
 */
export function findFluxSync(
  { sources, kustomizations: all, configured }: FluxObjects,
  remote: RemoteName,
  file: string,
  tip?: string,
): FluxSync {
  const candidates = chooseSources(sources, remote, configured);
  const following = all.flatMap((kustomization) => {
    const source = findReferenced(candidates, kustomization, kustomization.spec.sourceRef);
    return source === undefined ? [] : [{ source, kustomization, depth: folderDepth(kustomization, file) }];
  });
  // Overlays and bases may be outside of the Kustomization's path, so any Kustomization of the repository may apply
  // the file. If there are several, the one with the closest path does.
  const nearest = following.toSorted((one, other) => other.depth - one.depth)[0];
  if (nearest === undefined) {
    throw fluxError(
      `No Kustomization uses ${candidates.map(objectName).join(" or ")} as its source`,
      "flux get kustomizations -A",
    );
  }
  const { source } = nearest;
  const kustomizations = following
    .filter((one) => one.source === source && one.depth >= 0 === nearest.depth >= 0)
    .map(({ kustomization }) => kustomization);
  checkSource(source, remote);
  const errors = kustomizations.map((one) => applyError(findFailedDependency(one, all) ?? one, tip));
  const refusal = [fetchError(source), ...errors].find((one) => one !== undefined);
  // The platform's other components keep serving the site with what they applied last.
  const failedComponents = all.filter(
    (one) =>
      configured !== undefined &&
      !kustomizations.includes(one) &&
      posix.dirname(one.spec.path) === posix.dirname(nearest.kustomization.spec.path) &&
      assessAttempt(one).kind === "false",
  );
  const warnings = [
    ...kustomizations.flatMap(checkKustomization),
    ...failedComponents.flatMap((one) => notReadyReason(one) ?? []),
  ];
  return { source, kustomizations, warnings, refusal };
}

/**
 * Like `findFluxSync`, but gives Flux some seconds to recover from an error.
 * @param objects that were read a moment ago
 * @throws CastleError publish/flux, kubernetes/unreachable, kubernetes/refused
 */
export async function waitForFluxSync(
  {
    cluster,
    signal,
    tip,
  }: { readonly cluster: DeliveryCluster; readonly signal: AbortSignal; readonly tip?: string | undefined },
  objects: FluxObjects,
  remote: RemoteName,
  file: string,
): Promise<FluxSync> {
  let found: FluxSync | undefined;
  const check = async () => {
    const current = found === undefined ? objects : await readFluxObjects(cluster, signal);
    found = findFluxSync(current, remote, file, tip);
    return found.refusal === undefined ? found : undefined;
  };
  const onTimeout = () => found?.refusal ?? new Error("the Flux check failed without a reason");
  return poll(check, { interval: 500, timeout: RECOVERY_TIMEOUT_MS, signal, onTimeout });
}

/** The sources of the repository's branch, else one of another branch. */
function chooseSources(
  sources: readonly GitRepository[],
  remote: RemoteName,
  configured: DeliveryCluster["source"],
): readonly GitRepository[] {
  const named = sources.find(
    ({ metadata }) => metadata.name === configured?.name && metadata.namespace === configured.namespace,
  );
  if (named !== undefined) return sources.filter((one) => isSameSource(one, named));
  const following = sources.filter(({ spec }) => normalizeAddress(spec.url) === normalizeAddress(remote.url));
  const onBranch = following.filter(({ spec }) => (spec.ref?.branch ?? "master") === remote.branch);
  if (onBranch.length > 0) return onBranch;
  if (following.length > 0) return following.slice(0, 1);
  const existing = sources.map((one) => `${objectName(one)} ${one.spec.url}`);
  throw fluxError(
    `No GitRepository in the cluster follows ${remote.url}${existing.length === 0 ? ": Flux has none" : `; there are ${existing.join(", ")}`}`,
    "flux create source git, or fix gitops.repository",
  );
}

function isSameSource(one: GitRepository, other: GitRepository): boolean {
  return (
    normalizeAddress(one.spec.url) === normalizeAddress(other.spec.url) &&
    one.spec.ref?.branch === other.spec.ref?.branch
  );
}

function checkSource(source: GitRepository, { branch }: RemoteName): void {
  const { spec } = source;
  const followed = spec.ref?.branch;
  if (followed !== branch) {
    throw fluxError(
      `${objectName(source)} follows ${followed === undefined ? "no branch" : `the branch ${followed}`}, but castle commits to ${branch}`,
      `set gitops.branch to ${followed ?? "the branch that Flux follows"}`,
    );
  }
  if (spec.suspend)
    throw fluxError(`${objectName(source)} is suspended`, resumeCommand("source git", source));
}

function fetchError(source: GitRepository): CastleError | undefined {
  const reason = notReadyReason(source);
  return reason === undefined ? undefined : fluxError(reason, describeCommand(source));
}

/** The next release may fix unhealthy objects or a refused image, but not the other manifests. */
function applyError(one: Kustomization, tip: string | undefined): CastleError | undefined {
  const message = notReadyReason(one);
  if (message === undefined) return undefined;
  const attempted = revisionCommit(one.status.lastAttemptedRevision) ?? tip;
  const { reason } = findCondition(one, "Ready") ?? {};
  const isWrong = reason === "BuildFailed" || isUnknownKind(message);
  if (reason !== "ArtifactFailed" && !(isWrong && attempted === (tip ?? attempted))) return undefined;
  return fluxError(message, adviseOnFailure(message) ?? describeCommand(one));
}

function checkKustomization(one: Kustomization): readonly string[] {
  if (one.spec.suspend)
    throw fluxError(`${objectName(one)} is suspended`, resumeCommand("kustomization", one));
  const reason = notReadyReason(one);
  return reason === undefined ? [] : [reason];
}

function notReadyReason(one: FluxObject): string | undefined {
  const ready = findCondition(one, "Ready", "False");
  if (ready === undefined) return undefined;
  return `${objectName(one)} is not ready: ${ready.reason ?? ""}: ${quoteMessage(ready.message ?? "")}`;
}

function describeCommand({ kind, metadata: { namespace, name } }: FluxObject): string {
  return `kubectl -n ${namespace} describe ${kind.toLowerCase()} ${name}`;
}

function resumeCommand(kind: string, { metadata: { namespace, name } }: FluxObject): string {
  return `flux -n ${namespace} resume ${kind} ${name}`;
}

function fluxError(message: string, hint: string): CastleError {
  return new CastleError("publish/flux", { message, hint });
}

/** Length of the Kustomization's path if it contains the file, else -1. */
function folderDepth({ spec: { path } }: Kustomization, file: string): number {
  const folder = path.replace(/^(?:\.\/)+/, "").replace(/\/+$/, "");
  if (folder === "" || folder === ".") return 0;
  return file.startsWith(`${folder}/`) ? folder.length : -1;
}
