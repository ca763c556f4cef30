import { z } from "zod";
import { quoteMessage } from "../../support/quote.ts";
import { CastleError } from "../../errors/castle-error.ts";
import { annotateReconcile, FailureTimer, fluxObjectPath, revisionCommit } from "../../gitops/flux-client.ts";
import { assessCondition } from "../../kubernetes/conditions.ts";
import { readIfExists } from "../../kubernetes/read-resource.ts";
import { appKustomization, APPS } from "../../platform/app-names.ts";
import { FLUX_NAMESPACE } from "../../platform/flux-controller.ts";
import { fluxShape } from "../../apps/cluster-objects.ts";
import { type AppRun, waitInStep } from "./app-run.ts";
import type { ChartReference } from "./chart-reference.ts";

const SOURCE = fluxObjectPath("GitRepository", { namespace: FLUX_NAMESPACE, name: APPS });
const FOLDER_LIST = fluxObjectPath("HelmRelease", { namespace: FLUX_NAMESPACE, name: APPS });
/** Until Flux has tried again, it shows the failure from before the commit. */
const FAILURE_GRACE_MS = 8_000;

/**
 * Checks the Flux objects that turn folders into applications.
 * @returns the failure of one of them
 * @throws CastleError app/not-enabled
 */
export async function checkFlux({ api, castle, signal }: AppRun): Promise<string | undefined> {
  for (const [kind, path] of Object.entries({ GitRepository: SOURCE, HelmRelease: FOLDER_LIST })) {
    const object = await readIfExists(api, { path, shape: fluxShape, signal });
    if (object === undefined) {
      throw new CastleError("app/not-enabled", {
        message: `Cluster ${castle.name} does not deploy application folders yet: it has no ${kind} ${APPS}`,
        hint: "castle up adds it, or reports why it cannot",
      });
    }
    assertNotSuspended(kind, object);
    const verdict = assessCondition(object, "Ready");
    if (verdict.kind === "false") return `${kind} ${APPS}: ${verdict.words}`;
  }
  return undefined;
}

export function assertNotSuspended(kind: string, { metadata, spec }: z.infer<typeof fluxShape>): void {
  if (!spec.suspend) return;
  const { namespace, name } = metadata;
  throw new CastleError("app/not-enabled", {
    message: `${kind} ${namespace}/${name} is suspended, so Flux would not apply the change`,
    hint: `castle kubectl -- -n ${namespace} patch ${kind.toLowerCase()} ${name} --type merge -p '{"spec":{"suspend":false}}'`,
  });
}

export async function requestFetch({ api, now, signal }: AppRun): Promise<void> {
  // If this is refused, Flux fetches at its next interval.
  await annotateReconcile(api, SOURCE, now().toISOString(), signal);
}

/** @returns a function that takes the current Flux failure, and throws app/failed if it persists */
export function watchFailure(): (failure: string | undefined) => void {
  const timer = new FailureTimer();
  return (failure) => {
    if (failure === undefined) timer.reset();
    else if (timer.hasLasted(FAILURE_GRACE_MS)) {
      throw new CastleError("app/failed", { message: quoteMessage(failure), hint: "castle doctor" });
    }
  };
}

/** Triggers a fetch and waits until Flux has applied the folder at this commit or a later one. */
export async function applyCommit(run: AppRun, commit: string, id: string): Promise<void> {
  const { api, name, repository, signal } = run;
  const path = fluxObjectPath("Kustomization", { namespace: FLUX_NAMESPACE, name: appKustomization(name) });
  const known = new Map([[commit, true]]);
  const hasCommit = async (revision: string | undefined) => {
    const other = revisionCommit(revision);
    if (other === undefined) return false;
    if (!known.has(other)) {
      await repository.fetchTip();
      known.set(other, await repository.isAncestor(commit, other));
    }
    return known.get(other) === true;
  };
  const noteFailure = watchFailure();
  await requestFetch(run);
  await waitInStep(run, { id, title: "Applied by Flux" }, async () => {
    const object = await readIfExists(api, { path, shape: fluxShape, signal });
    if (await hasCommit(object?.status.lastAppliedRevision)) return { detail: commit.slice(0, 7) };
    if (object !== undefined) assertNotSuspended("Kustomization", object);
    if (object === undefined || !(await hasCommit(object.status.lastAttemptedRevision))) {
      noteFailure(await checkFlux(run));
      return "waiting for Flux to read the commit";
    }
    const { kind, words } = assessCondition(object, "Ready");
    if (kind === "false") noteFailure(`Flux cannot apply ${run.folder}: ${words}`);
    return quoteMessage(words);
  });
}

function sourcePath(namespace: string, source: string): string {
  return `/apis/source.toolkit.fluxcd.io/v1/namespaces/${namespace}/${source}`;
}

/** Triggers a chart fetch: after failures Flux backs off for minutes, and a repository's index may lack a new version. */
export async function refetchChart(
  { api, name, now, signal }: AppRun,
  { kind }: ChartReference,
): Promise<void> {
  if (kind === "local") return;
  await annotateReconcile(api, sourcePath(name, `${kind}repositories/${name}`), now().toISOString(), signal);
}

const artifactShape = z.object({
  status: z.object({ artifact: z.object({ revision: z.string() }).optional() }),
});

/** The version, tag or commit of the chart that Flux has fetched. */
export async function readResolvedVersion(
  { api, name, signal }: AppRun,
  { kind }: ChartReference,
): Promise<string | undefined> {
  if (kind === "local") return undefined;
  const source = kind === "helm" ? `helmcharts/${name}-${name}` : `${kind}repositories/${name}`;
  const path = sourcePath(name, source);
  const revision = (await readIfExists(api, { path, shape: artifactShape, signal }))?.status.artifact
    ?.revision;
  return kind === "git" ? revisionCommit(revision) : revision?.split("@")[0];
}
