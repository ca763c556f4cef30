import { CastleError } from "../../support/errors/castle-error.ts";
import { ignoreUnreachableApi } from "../../support/errors/failure.ts";
import { CommitTracker, type History } from "../../clients/flux/commit-tracker.ts";
import { FLUX_KINDS, type FluxObject, Kustomizations, revisionCommit } from "../../clients/flux/model.ts";
import { adviseOnFailure, assessAttempt } from "../../clients/flux/readiness.ts";
import { requestReconcile } from "../../clients/flux/request.ts";
import { type Pending, toFailure } from "../../clients/flux/wait.ts";
import { type Api, find } from "../../clients/kubernetes/model/read.ts";
import { appKustomization, APPS } from "../../manifests/platform/app-names.ts";
import { FLUX_NAMESPACE } from "../../manifests/platform/flux-controller.ts";
import { quoteMessage } from "../../support/quote.ts";
import { type AppRun, waitInStep } from "./app-run.ts";
import type { ChartReference } from "./chart-reference.ts";
import { SOURCE_KINDS } from "./manifests.ts";

interface FluxRun extends Pick<AppRun, "name" | "folder" | "report" | "now" | "timeout" | "signal"> {
  readonly api: Api;
  readonly castle: Pick<AppRun["castle"], "name">;
  readonly repository: History;
}

/** The GitRepository and the HelmRelease that turn folders into applications have the same name. */
const FOLDERS = { namespace: FLUX_NAMESPACE, name: APPS };

/**
 * Checks the Flux objects that turn folders into applications.
 * @returns the failure of one of them
 * @throws CastleError app/not-enabled
 */
export async function checkFlux({ api, castle, signal }: FluxRun): Promise<Pending> {
  for (const kind of ["GitRepository", "HelmRelease"] as const) {
    const object = await find(api, FLUX_KINDS[kind], { ...FOLDERS, signal });
    if (object === undefined) {
      throw new CastleError("app/not-enabled", {
        message: `Cluster ${castle.name} does not deploy application folders yet: it has no ${kind} ${APPS}`,
        hint: "castle up adds it, or reports why it cannot",
      });
    }
    assertNotSuspended(object);
    const verdict = assessAttempt(object);
    if (verdict.kind === "false") return describeFailure(object, `${kind} ${APPS}: ${verdict.words}`);
  }
  return { hasRecovered: true };
}

export function assertNotSuspended({ kind, metadata, spec }: FluxObject): void {
  if (!spec.suspend) return;
  const { namespace, name } = metadata;
  throw new CastleError("app/not-enabled", {
    message: `${kind} ${namespace}/${name} is suspended, so Flux would not apply the change`,
    hint: `castle kubectl -- -n ${namespace} patch ${kind.toLowerCase()} ${name} --type merge -p '{"spec":{"suspend":false}}'`,
  });
}

export async function requestFetch({ api, now, signal }: FluxRun): Promise<void> {
  // If this is refused or lost, Flux fetches at its next interval.
  await requestReconcile(
    api,
    { kind: "GitRepository", metadata: FOLDERS },
    now().toISOString(),
    signal,
  ).catch(ignoreUnreachableApi);
}

/** Ends a wait with app/failed if the object's failure lasts. */
export function describeFailure(object: FluxObject, message: string): Pending {
  const hint = adviseOnFailure(message) ?? "castle doctor";
  return {
    failure: toFailure(object, new CastleError("app/failed", { message: quoteMessage(message), hint })),
  };
}

/** Triggers a fetch and waits until Flux has applied the folder at this commit or a later one. */
export async function applyCommit(run: FluxRun, commit: string, id: string): Promise<void> {
  const { api, name, repository, signal } = run;
  const key = { namespace: FLUX_NAMESPACE, name: appKustomization(name), signal };
  const tracker = new CommitTracker(repository, commit);
  await requestFetch(run);
  await waitInStep(run, { id, title: "Applied by Flux" }, async () => {
    const object = await find(api, Kustomizations, key);
    const stage = object && (await tracker.findStage(object));
    if (stage === "applied") return { result: { detail: commit.slice(0, 7) } };
    if (object !== undefined) assertNotSuspended(object);
    if (object === undefined || stage === "behind")
      return { message: "waiting for Flux to read the commit", ...(await checkFlux(run)) };
    const { kind, words } = assessAttempt(object);
    const message = quoteMessage(words);
    if (kind !== "false") return { message };
    return { message, ...describeFailure(object, `Flux cannot apply ${run.folder}: ${words}`) };
  });
}

/** Triggers a chart fetch: after failures Flux backs off for minutes, and a repository's index may lack a new version. */
export async function refetchChart(
  { api, name, now, signal }: AppRun,
  { kind }: ChartReference,
): Promise<void> {
  if (kind === "local") return;
  const source = { kind: SOURCE_KINDS[kind], metadata: { namespace: name, name } };
  await requestReconcile(api, source, now().toISOString(), signal);
}

/** The version, tag or commit of the chart that Flux has fetched. */
export async function readResolvedVersion(
  { api, name, signal }: AppRun,
  { kind }: ChartReference,
): Promise<string | undefined> {
  if (kind === "local") return undefined;
  const source =
    kind === "helm"
      ? await find(api, FLUX_KINDS.HelmChart, { namespace: name, name: `${name}-${name}`, signal })
      : await find(api, FLUX_KINDS[SOURCE_KINDS[kind]], { namespace: name, name, signal });
  const revision = source?.status.artifact?.revision;
  return kind === "git" ? revisionCommit(revision) : revision?.split("@")[0];
}
