import { type Deployer, isDeployedBy, revisionCommit } from "../../../clients/flux/model.ts";
import {
  assessFluxObject,
  findReleaseError,
  hasLastRunSucceeded,
  isFetchingSource,
} from "../../../clients/flux/readiness.ts";
import type { Certificate } from "../../../clients/kubernetes/model/cert-manager.ts";
import { findCondition, isReady, type Metadata } from "../../../clients/kubernetes/model/meta.ts";
import type { Api } from "../../../clients/kubernetes/model/read.ts";
import { assessRollout, isDegraded } from "../../../clients/kubernetes/model/rollout.ts";
import type { Workload } from "../../../clients/kubernetes/model/workload.ts";
import { listComponents } from "../../../manifests/platform/components.ts";
import { KEPT_SYNC_NAME } from "../../../manifests/platform/flux-sync.ts";
import { quoteMessage } from "../../../support/quote.ts";
import { APPS, appsFolder } from "../../../manifests/platform/app-names.ts";
import { FLUX_NAMESPACE } from "../../../manifests/platform/flux-controller.ts";
import type { Castle } from "../../../spec/castle.ts";
import { APP_ANNOTATION } from "../../../formats/kubernetes-keys.ts";
import { listLoadBalancers, listRoutes } from "./addresses.ts";
import { type App, APP_STATES } from "./app.ts";
import { type ClusterObjects, readClusterObjects } from "./cluster-objects.ts";

type Health = Pick<App, "state" | "message">;

/** Lists everything that Flux runs: applications by name, then the platform. @throws CastleError kubernetes/… */
export async function listApps(api: Api, castle: Castle, signal: AbortSignal | undefined): Promise<App[]> {
  return describeApps(await readClusterObjects(api, signal), castle);
}

export function describeApps(objects: ClusterObjects, castle: Castle): App[] {
  const isFluxKept = objects.kustomizations.some(({ metadata }) => metadata.name === KEPT_SYNC_NAME);
  const components = listComponents(castle, isFluxKept);
  const routes = listRoutes(objects, castle);
  const describe = (deployers: readonly [Deployer, ...Deployer[]]): App => {
    const [{ kind, metadata }, last = deployers[0]] = deployers;
    const isOwn = (object: { metadata: Metadata }) =>
      deployers.some((one) => isDeployedBy(object.metadata, one));
    const workloads = objects.workloads.filter(isOwn);
    const folder = metadata.annotations[APP_ANNOTATION];
    const urls = routes.filter(isOwn).map(({ url }) => url);
    const version = findVersion(last, workloads);
    return {
      name: folder ?? metadata.name,
      namespace: (workloads[0] ?? last).metadata.namespace,
      platform:
        kind === "Kustomization" &&
        metadata.namespace === FLUX_NAMESPACE &&
        components.includes(metadata.name),
      ...(folder === undefined || castle.gitops === undefined
        ? {}
        : { folder: `${appsFolder(castle.gitops)}/${folder}` }),
      objects: deployers.map(({ kind, metadata: { namespace, name } }) => ({ kind, namespace, name })),
      ...(version === undefined ? {} : { version }),
      ...selectWorst([
        ...deployers.map(assessDeployer),
        ...workloads.map(assessWorkload),
        ...objects.certificates.filter(isOwn).map(assessCertificate),
      ]),
      addresses: [...new Set([...urls, ...listLoadBalancers(objects.services.filter(isOwn))])],
    };
  };
  return groupDeployers(objects)
    .map(describe)
    .sort((a, b) => Number(a.platform) - Number(b.platform) || a.name.localeCompare(b.name));
}

function groupDeployers({ kustomizations, releases }: ClusterObjects): [Deployer, ...Deployer[]][] {
  // The release that lists the folders is only of interest when it does not work.
  const single = new Set(
    releases.filter(
      (one) => one.metadata.name !== APPS || ["failed", "suspended"].includes(assessDeployer(one).state),
    ),
  );
  const groups = kustomizations.map((kustomization): [Deployer, ...Deployer[]] => {
    const { name, annotations } = kustomization.metadata;
    const folder = annotations[APP_ANNOTATION];
    const own = releases.filter(({ metadata }) => name !== APPS && isDeployedBy(metadata, kustomization));
    const main =
      folder !== undefined && own.length === 1
        ? own[0]
        : own.find(({ metadata }) => metadata.name === (folder ?? name));
    if (main === undefined) return [kustomization];
    single.delete(main);
    return [kustomization, main];
  });
  return [...groups, ...[...single].map((release): [Deployer] => [release])];
}

function findVersion({ kind, status }: Deployer, workloads: readonly Workload[]): string | undefined {
  if (kind === "HelmRelease") {
    const [release] = status.history;
    return release === undefined
      ? status.lastAttemptedRevision
      : `${release.chartName}@${release.chartVersion?.split("+")[0]}`;
  }
  const images = workloads.flatMap(({ spec }) => spec.template.spec.containers[0]?.image ?? []);
  // A digest is only shown for an image without a tag.
  const names = new Set(
    images.map((image) => image.replace(/^.*\//, "").replace(/(:.*)@.*|(@sha256:.{7}).*/, "$1$2")),
  );
  const tags = new Set([...names].map((name) => name.split(":")[1]));
  if (tags.size === 1) return [...(names.size === 1 ? names : tags)][0];
  return revisionCommit(status.lastAppliedRevision)?.slice(0, 7) ?? status.lastAppliedRevision?.split("@")[0];
}

function assessDeployer(deployer: Deployer): Health {
  const { metadata, spec, status } = deployer;
  const verdict = assessFluxObject(deployer);
  const { kind } = verdict;
  const ready = findCondition(deployer, "Ready");
  const message = quoteMessage(findReleaseError(deployer, verdict) ?? verdict.words);
  if (metadata.deletionTimestamp !== undefined)
    return { state: "removing", ...(kind === "false" ? { message } : {}) };
  if (spec.suspend) return { state: "suspended" };
  const age = Date.now() - Date.parse(ready?.lastTransitionTime ?? "");
  if (isFetchingSource(verdict, age)) return { state: "applying", message };
  if (kind !== "waiting") return kind === "true" ? { state: "ready" } : { state: "failed", message };
  // A Kustomization is Unknown during each of its periodic runs.
  const isRoutine =
    ready?.status === "Unknown" &&
    hasLastRunSucceeded(deployer) === true &&
    status.lastAppliedRevision === status.lastAttemptedRevision;
  return isRoutine ? { state: "ready" } : { state: "applying", message };
}

function assessWorkload(workload: Workload): Health {
  const rollout = assessRollout(workload);
  if (rollout.state === "complete") return { state: "ready" };
  const message = `${workload.kind} ${workload.metadata.name}: ${rollout.message}`;
  return { state: isDegraded(rollout) ? "not ready" : "applying", message };
}

function assessCertificate(certificate: Certificate): Health {
  const { metadata, status } = certificate;
  if (status.lastFailureTime === undefined || isReady(certificate)) return { state: "ready" };
  return {
    state: "not ready",
    message: `Certificate ${metadata.name} was not issued; castle certs shows why`,
  };
}

function selectWorst(all: readonly Health[]): Health {
  return all.reduce((worst, one) =>
    APP_STATES.indexOf(one.state) < APP_STATES.indexOf(worst.state) ? one : worst,
  );
}
