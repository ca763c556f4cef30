import { z } from "zod";
import {
  defineKind,
  type KindLocation,
  objectPath,
  type ObjectOf,
} from "../../../clients/kubernetes/model/kind.ts";
import { formatId, struct } from "../../../clients/kubernetes/model/meta.ts";
import { Deployments, type Deployment } from "../../../clients/kubernetes/model/workload.ts";
import { GitRepositories, Kustomizations, type Kustomization } from "../../../clients/flux/model.ts";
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

export interface RunningFlux {
  /** kustomize-controller, in any namespace. */
  readonly controller: Deployment | undefined;
  readonly deployments: readonly Deployment[];
  readonly kustomizations: readonly Kustomization[];
  /** Of the Flux operator. */
  readonly instances: readonly ObjectOf<typeof FluxInstances>[];
  /** The Kustomization flux-system, whoever created it. */
  readonly root: Kustomization | undefined;
  /** The specs of that Kustomization, and of the GitRepository of the same name. */
  readonly settings: { readonly root: Record<string, unknown>; readonly source: Record<string, unknown> };
}

export async function readRunningFlux(api: Api, signal: AbortSignal): Promise<RunningFlux> {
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
    controller:
      deployments.find((one) => formatId(one) === `${FLUX_NAMESPACE}/${name}`) ??
      deployments.find(({ spec }) => spec.template.spec.containers.some((one) => servesCluster(one, name))),
    deployments,
    kustomizations,
    instances,
    root: kustomizations.find((one) => formatId(one) === formatId({ metadata: key })),
    settings: { root, source },
  };
}
