import { z } from "zod";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { GitRepositories, Kustomizations } from "../../../clients/flux/model.ts";
import { KubernetesApi } from "../../../clients/kubernetes/api.ts";
import { mergePatch, objectPath } from "../../../clients/kubernetes/model/kind.ts";
import { Deployments } from "../../../clients/kubernetes/model/workload.ts";
import { changeIfExists, readResource } from "../../../clients/kubernetes/read-resource.ts";
import { FLUX_NAMESPACE } from "../../../manifests/platform/flux-controller.ts";
import { SYNC_NAME } from "../../../manifests/platform/flux-sync.ts";
import { COMPONENT_LABEL } from "../../../manifests/platform/labels.ts";
import type { Manifest } from "../../../manifests/platform/manifest.ts";
import { find } from "../../../clients/kubernetes/model/read.ts";
import { poll } from "../../../support/poll.ts";
import type { CastleRun } from "../../infrastructure/castle-run.ts";
import { reconcileNow } from "./flux-state.ts";
import { isCastles } from "./foreign-flux.ts";
import { FLUX_MANAGER } from "./install-flux.ts";

type WaitRun = Pick<CastleRun, "signal" | "timeout">;

const KEY = { namespace: FLUX_NAMESPACE, name: SYNC_NAME };
const ROOT = objectPath(Kustomizations, KEY);
const versionShape = z.object({
  metadata: z.object({ resourceVersion: z.string(), finalizers: z.array(z.string()).optional() }),
});

/**
 * Turns the user's GitRepository and Kustomization flux-system into castle's, and deletes nothing. Flux prunes what a
 * Kustomization's inventory has and its new path lacks, so the inventory is cleared first. The Kustomization stays
 * suspended until its last change, which makes an interruption harmless.
 * @param flux castle's objects
 */
export async function takeOverRoot(
  run: WaitRun,
  api: KubernetesApi,
  flux: readonly Manifest[],
): Promise<void> {
  const { signal } = run;
  const root = await find(api, Kustomizations, { ...KEY, signal });
  if (root === undefined || isCastles(root.metadata)) return;
  // An apply cannot remove the default settings of a rolling update, which castle's strategy forbids.
  for (const { metadata } of flux.filter((one) => one.kind === "Deployment" && isCoreController(one))) {
    const body = { spec: { strategy: { type: "Recreate", rollingUpdate: null } } };
    await changeIfExists(api, mergePatch(objectPath(Deployments, metadata), body, signal));
  }
  await suspendRoot(run, api);
  await changeIfExists(api, mergePatch(`${ROOT}/status`, { status: { inventory: null } }, signal));
  for (const kind of [GitRepositories, Kustomizations]) {
    const wanted = flux.find((one) => one.kind === kind.kind && one.metadata.name === SYNC_NAME);
    const path = objectPath(kind, KEY);
    const { metadata } = await readResource(api, { path, shape: versionShape, signal });
    // Unlike an apply, this also removes the fields of other managers.
    const body = { ...wanted, metadata: { ...wanted?.metadata, ...metadata } };
    await changeIfExists(api, { method: "PUT", path: `${path}?fieldManager=${FLUX_MANAGER}`, body, signal });
  }
}

function isCoreController({ metadata }: Manifest): boolean {
  return metadata.labels?.[COMPONENT_LABEL] === SYNC_NAME;
}

/** A reconciliation in progress would write the inventory again. It has ended once Flux handles the next request. */
async function suspendRoot({ signal, timeout }: WaitRun, api: KubernetesApi): Promise<void> {
  await changeIfExists(api, mergePatch(ROOT, { spec: { suspend: true } }, signal));
  const request = await reconcileNow(api, "Kustomization", [SYNC_NAME], signal);
  const isStopped = async () => {
    const root = await find(api, Kustomizations, { ...KEY, signal });
    return (root?.spec.suspend && root.status.lastHandledReconcileAt === request) || undefined;
  };
  await poll(isStopped, {
    interval: 250,
    maxInterval: 2_000,
    timeout,
    signal,
    onTimeout: () =>
      new CastleError("kubernetes/timed-out", {
        message: `Flux did not confirm within ${timeout / 1000} s that the Kustomization flux-system is suspended`,
        hint: "check kustomize-controller, then run castle up again; to keep your Flux instead: flux resume kustomization flux-system",
      }),
  });
}
