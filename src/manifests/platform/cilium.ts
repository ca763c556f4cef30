import type { Castle } from "../../spec/castle.ts";
import { versions } from "../../support/versions.ts";
import { buildCiliumValues } from "./cilium-values.ts";
import type { Descriptor } from "./component.ts";
import { FLUX_NAMESPACE } from "./flux-controller.ts";
import { generatedFolder } from "./flux-sync.ts";
import { labels } from "./labels.ts";
import type { Manifest } from "./manifest.ts";

const NAME = "castle-cilium";

export const CILIUM_RELEASE = { release: "cilium", namespace: "kube-system" } as const;
export const CILIUM_CHART_PART = "cilium-chart";
/** In the generated folder. One archive, because Flux unpacks the whole repository for each Kustomization. */
export const CILIUM_CHART_FILE = `${NAME}/cilium-${versions.cilium.slice(1)}.tgz`;
/** Holds the values if the user's file is encrypted. */
export const CILIUM_VALUES_SECRET = { namespace: FLUX_NAMESPACE, name: "castle-cilium-values" } as const;

/** Takes over the release that `castle up` has installed before Flux could run. */
export const cilium: Descriptor = {
  isEnabled: ({ network }) => network?.cni === "cilium",
  dependsOn: ["castle-helm"],
  images: {},
  render: ({ castle }) => {
    const { provider, pool } = castle.loadBalancer ?? {};
    return {
      files: {
        "release.yaml": [renderRelease(castle)],
        ...(provider === "cilium" && pool !== undefined ? { "pool.yaml": renderPool(pool) } : {}),
      },
    };
  },
};

/** Even if the HelmRelease is deleted, the agents and the operator stay: without them Flux could not repair it. */
const KEEP_ON_UNINSTALL = {
  target: { name: "cilium(-operator|-config|-config-agent)?" },
  patch:
    "apiVersion: v1\nkind: Any\nmetadata: { name: any, annotations: { helm.sh/resource-policy: keep } }\n",
};

function renderRelease(castle: Castle): Manifest {
  const { gitops, network } = castle;
  if (gitops === undefined) throw new Error("a cluster without gitops has no platform");
  const { release, namespace } = CILIUM_RELEASE;
  // The other Flux strategy uninstalls the release or stops retrying.
  const strategy = { name: "RetryOnFailure", retryInterval: "1m" };
  return {
    apiVersion: "helm.toolkit.fluxcd.io/v2",
    kind: "HelmRelease",
    metadata: {
      name: NAME,
      namespace: FLUX_NAMESPACE,
      labels: labels(NAME, release),
      annotations: { "kustomize.toolkit.fluxcd.io/prune": "disabled" },
    },
    spec: {
      chart: {
        spec: {
          chart: `./${generatedFolder(gitops)}/${CILIUM_CHART_FILE}`,
          sourceRef: { kind: "GitRepository", name: NAME },
        },
      },
      releaseName: release,
      targetNamespace: namespace,
      storageNamespace: namespace,
      interval: "10m",
      timeout: "15m",
      install: { strategy },
      upgrade: { strategy },
      postRenderers: [{ kustomize: { patches: [KEEP_ON_UNINSTALL] } }],
      ...(network.cilium?.encrypted === true
        ? { valuesFrom: [{ kind: "Secret", name: CILIUM_VALUES_SECRET.name }], values: {} }
        : { values: buildCiliumValues(castle) }),
    },
  };
}

function renderPool(pool: string): readonly Manifest[] {
  const [start, stop] = pool.split("-");
  const metadata = { name: "castle", labels: labels(NAME, "castle") };
  return [
    {
      apiVersion: "cilium.io/v2",
      kind: "CiliumLoadBalancerIPPool",
      metadata,
      spec: { blocks: [{ start, stop }] },
    },
    {
      apiVersion: "cilium.io/v2alpha1",
      kind: "CiliumL2AnnouncementPolicy",
      metadata,
      spec: { loadBalancerIPs: true },
    },
  ];
}
