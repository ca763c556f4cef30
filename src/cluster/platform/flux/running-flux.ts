import { z } from "zod";
import { defineKind, type KindLocation, objectPath } from "../../../clients/kubernetes/model/kind.ts";
import { formatId, struct } from "../../../clients/kubernetes/model/meta.ts";
import { Deployments } from "../../../clients/kubernetes/model/workload.ts";
import { GitRepositories, Kustomizations } from "../../../clients/flux/model.ts";
import { list, listIfServed, type Api } from "../../../clients/kubernetes/model/read.ts";
import { readIfExists } from "../../../clients/kubernetes/read-resource.ts";
import { FLUX_NAMESPACE } from "../../../manifests/platform/flux-controller.ts";
import { SYNC_NAME } from "../../../manifests/platform/flux-sync.ts";
import { servesCluster } from "./kept-controllers.ts";

const FluxInstances = defineKind("fluxcd.controlplane.io/v1", "FluxInstance", {
  spec: struct({ sync: z.unknown().optional() }),
});

/** With all settings, and not only those that castle usually reads. */
const settingsShape = z.object({ spec: z.record(z.string(), z.unknown()) });

export type RunningFlux = Awaited<ReturnType<typeof readRunningFlux>>;

export async function readRunningFlux(api: Api, signal: AbortSignal) {
  const key = { namespace: FLUX_NAMESPACE, name: SYNC_NAME };
  const readSpec = async (kind: KindLocation) =>
    (await readIfExists(api, { path: objectPath(kind, key), shape: settingsShape, signal }))?.spec ?? {};
  const [deployments, kustomizations = [], instances = [], root, source] = await Promise.all([
    list(api, Deployments, { signal }),
    listIfServed(api, Kustomizations, { signal }),
    listIfServed(api, FluxInstances, { signal }),
    readSpec(Kustomizations),
    readSpec(GitRepositories),
  ]);
  const name = "kustomize-controller";
  return {
    /** kustomize-controller, in any namespace. */
    controller:
      deployments.find((one) => formatId(one) === `${FLUX_NAMESPACE}/${name}`) ??
      deployments.find(({ spec }) => spec.template.spec.containers.some((one) => servesCluster(one, name))),
    deployments,
    kustomizations,
    /** Of the Flux operator. */
    instances,
    /** The Kustomization flux-system, whoever created it. */
    root: kustomizations.find((one) => formatId(one) === formatId({ metadata: key })),
    /** The specs of that Kustomization, and of the GitRepository of the same name. */
    settings: { root, source },
  };
}
