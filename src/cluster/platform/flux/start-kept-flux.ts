import { CastleError } from "../../../support/errors/castle-error.ts";
import { KubernetesApi } from "../../../clients/kubernetes/api.ts";
import { applyObjects } from "../../../clients/kubernetes/apply.ts";
import { ownSecret } from "../../../clients/kubernetes/castle-secrets.ts";
import { Secrets } from "../../../clients/kubernetes/model/core.ts";
import { FLUX_NAMESPACE } from "../../../manifests/platform/flux-controller.ts";
import { SYNC_NAME } from "../../../manifests/platform/flux-sync.ts";
import type { Manifest } from "../../../manifests/platform/manifest.ts";
import { find } from "../../../clients/kubernetes/model/read.ts";
import { getAt } from "../../../spec/config-tree.ts";
import type { CastleRun } from "../../infrastructure/castle-run.ts";
import { withApiRetry } from "../../infrastructure/cluster-access.ts";
import { normalizeFolder } from "./declared-flux.ts";
import { isCastles } from "./foreign-flux.ts";
import { FLUX_MANAGER } from "./install-flux.ts";
import { readRunningFlux } from "./running-flux.ts";

type WaitRun = Pick<CastleRun, "signal" | "timeout">;

/** What a new cluster needs to run a tree that installs Flux itself. None of it is in Git. */
export interface KeptFluxStart {
  /** Controllers and definitions, which the user's replace. */
  readonly interim: readonly Manifest[];
  /** The user's GitRepository and Kustomization flux-system; empty if castle applies all trees itself. */
  readonly root: readonly Manifest[];
}

/** Only the namespace, if the cluster has a Flux that is not castle's, or an operator that is about to install one. */
export async function selectInterimFlux(
  run: WaitRun,
  api: KubernetesApi,
  { interim }: KeptFluxStart,
): Promise<readonly Manifest[]> {
  const { signal } = run;
  const { controller, instances } = await withApiRetry(run, () => readRunningFlux(api, signal));
  if (instances.length === 0 && (controller === undefined || isCastles(controller.metadata))) return interim;
  await withApiRetry(run, async () => {
    if ((await readRunningFlux(api, signal)).controller !== undefined) return;
    throw new CastleError("kubernetes/unknown-kind", {
      message: "The Flux operator has not installed Flux",
      hint: "castle kubectl -- describe fluxinstances -A",
    });
  });
  return interim.filter(({ kind }) => kind === "Namespace");
}

/**
 * Points Flux to the user's tree, unless something does already.
 * @param login for the repository. `flux bootstrap` expects it in the Secret flux-system, which is not in Git
 * @returns whether it did
 */
export async function startUserRoot(
  { signal }: WaitRun,
  api: KubernetesApi,
  { root }: KeptFluxStart,
  login: Readonly<Record<string, string>> | undefined,
): Promise<boolean> {
  if (root.length === 0) return false;
  const running = await readRunningFlux(api, signal);
  const folder = normalizeFolder(String(getAt(root.at(-1), "spec.path")));
  const isStarted =
    running.root !== undefined ||
    running.instances.some(({ spec }) => spec.sync !== undefined) ||
    running.kustomizations.some(({ spec }) => normalizeFolder(spec.path) === folder);
  if (isStarted) return false;
  const metadata = { namespace: FLUX_NAMESPACE, name: SYNC_NAME };
  if (login !== undefined && (await find(api, Secrets, { ...metadata, signal })) === undefined)
    await applyObjects(api, [{ ...ownSecret(metadata, login), metadata }], { signal });
  const hasSource = Object.keys(running.settings.source).length > 0;
  const missing = root.filter(({ kind }) => kind === "Kustomization" || !hasSource);
  for (const object of missing) await applyObjects(api, [object], { fieldManager: FLUX_MANAGER, signal });
  return true;
}
