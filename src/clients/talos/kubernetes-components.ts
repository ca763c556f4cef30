import { z } from "zod";
import type { CallSettings, TalosClient } from "./client.ts";
import { defineKind } from "./kinds.ts";
import { getResource, type Kind, type Resource } from "./resources.ts";

// The Kubernetes components that Talos runs, read from its resources.

const imageFields = { image: z.string() };

const componentConfigs = {
  "kube-apiserver": controlPlaneConfig("APIServerConfigs"),
  "kube-controller-manager": controlPlaneConfig("ControllerManagerConfigs"),
  "kube-scheduler": controlPlaneConfig("SchedulerConfigs"),
} as const;

function controlPlaneConfig(type: string): Kind<{ image: string }> {
  return defineKind("controlplane", `${type}.kubernetes.talos.dev`, imageFields);
}

/**
 * The resource from which a control plane's static pod is rendered; the pod has its version in an annotation. Talos
 * 1.14 and newer use a different resource, with separate version numbers.
 * @returns undefined: the node has none yet
 */
export async function readComponentConfig(
  client: TalosClient,
  component: keyof typeof componentConfigs,
  settings: CallSettings,
): Promise<Resource<{ image: string }> | undefined> {
  const kind = componentConfigs[component];
  return (
    (await getResource(client, kind, `final-${component}`, settings)) ??
    (await getResource(client, kind, component, settings))
  );
}

/** One per node, with the id `kubelet`. */
export const kubeletSpecs = defineKind("k8s", "KubeletSpecs.kubernetes.talos.dev", imageFields);

const objectShape = z.looseObject({
  apiVersion: z.string(),
  kind: z.string(),
  metadata: z.looseObject({ name: z.string(), namespace: z.string().optional() }),
});
export type TalosObject = z.infer<typeof objectShape>;

/** The objects that Talos creates in the cluster: kube-proxy, CoreDNS, flannel, access rules and a Secret. */
export const bootstrapManifests: Kind<TalosObject[]> = {
  namespace: "controlplane",
  type: "Manifests.kubernetes.talos.dev",
  spec: z.array(objectShape),
};
