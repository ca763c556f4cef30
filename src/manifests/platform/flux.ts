import type { ComponentFiles, Descriptor, Image, Program, RenderInput } from "./component.ts";
import { slimDefinition } from "./definition.ts";
import { bindClusterAdmin, renderAccess } from "./flux-access.ts";
import { FLUX_METRICS_PORT, FLUX_NAMESPACE, fluxController } from "./flux-controller.ts";
import { nameService, renderEventArgs, renderFeatureGates } from "./flux-extras.ts";
import { SOPS_SECRET } from "./flux-sync.ts";
import { labels } from "./labels.ts";
import { renderNamespace } from "./objects.ts";
import { keepOnRemoval } from "./upstream.ts";
import type { Manifest } from "./manifest.ts";

const NAME = "flux-system";
const SOURCE = "source-controller";
const KUSTOMIZE = "kustomize-controller";

export const FLUX_MANIFESTS = "flux-manifests";
const VERSION = "v1.9.6";

const IMAGES = {
  sourceController: describeImage(
    { name: SOURCE, version: VERSION, purpose: "Flux: fetches the GitOps repository", seconds: 85 },
    { folders: ["/data"] },
  ),
  kustomizeController: describeImage(
    {
      name: KUSTOMIZE,
      version: VERSION,
      purpose: "Flux: applies the manifests in the GitOps repository",
      seconds: 64,
    },
    { environment: { GNUPGHOME: "/tmp" } },
  ),
};

const SOURCE_KINDS = [
  "buckets",
  "externalartifacts",
  "gitrepositories",
  "helmcharts",
  "helmrepositories",
  "ocirepositories",
].map((kind) => `source.toolkit.fluxcd.io_${kind}`);

/** Flux as castle bootstraps it; from then on it applies this same folder to itself. */
export const flux: Descriptor<typeof IMAGES> = {
  isEnabled: () => true,
  dependsOn: [],
  images: IMAGES,
  manifests: {
    name: FLUX_MANIFESTS,
    version: VERSION,
    purpose: "The Flux definitions and roles, for rendering",
    group: "flux",
    folders: [
      listFiles(SOURCE, SOURCE_KINDS, ["manager/service"]),
      listFiles(KUSTOMIZE, ["kustomize.toolkit.fluxcd.io_kustomizations"], ["rbac/cluster_role_binding"]),
      listFiles("helm-controller", ["helm.toolkit.fluxcd.io_helmreleases"], []),
    ],
  },
  render,
};

export function describeImage(
  about: Pick<Program, "name" | "version" | "purpose" | "seconds">,
  details: Partial<Image["lab"]> = {},
): Image {
  const { name, version } = about;
  return {
    repository: `ghcr.io/fluxcd/${name}`,
    tag: version,
    lab: {
      program: { ...about, group: "flux", package: `github.com/fluxcd/${name}` },
      path: `/usr/local/bin/${name}`,
      entrypoint: [name],
      user: "65534:65534",
      ...details,
      certificates: true,
    },
  };
}

function listFiles(controller: string, kinds: readonly string[], more: readonly string[]) {
  const rbac = ["role", "role_binding", "leader_election_role", "leader_election_role_binding"];
  const own = [...rbac.map((name) => `rbac/${name}`), "manager/deployment", ...more];
  return {
    module: `github.com/fluxcd/${controller}`,
    root: "config",
    files: [
      ...kinds.map((kind) => [`crds/${kind}.yaml`, `crd/bases/${kind}.yaml`] as const),
      ...own.map((path) => [`${controller}/${path.split("/")[1]}.yaml`, `${path}.yaml`] as const),
    ],
  };
}

function render({ castle, sources, images, context }: RenderInput<typeof IMAGES>): ComponentFiles {
  const definitions = ["source.toolkit.fluxcd.io", "kustomize.toolkit.fluxcd.io"].flatMap((group) =>
    sources.definitions(group, FLUX_MANIFESTS),
  );
  return {
    files: {
      "namespace.yaml": [keepOnRemoval(renderNamespace(FLUX_NAMESPACE, labels(NAME, "flux"), "restricted"))],
      "crds.yaml": definitions.map((upstream) => slimDefinition(upstream, NAME, "flux")),
      "network-policies.yaml": networkPolicies(),
      "source-controller.yaml": [
        ...renderAccess(sources, NAME, SOURCE),
        ...fluxController({
          component: NAME,
          name: SOURCE,
          image: images.sourceController,
          // After a wrong deploy key is fixed, Flux retries within 30 seconds instead of 15 minutes.
          args: [
            "--storage-path=/data",
            `--storage-adv-addr=${nameService(castle, SOURCE, FLUX_NAMESPACE)}`,
            "--max-retry-delay=30s",
            // Fetches all of castle's components in parallel, even while some of the user's sources do not respond.
            "--concurrent=16",
            ...renderEventArgs({ castle, context }),
          ],
          artifacts: true,
        }),
      ],
      "kustomize-controller.yaml": [
        ...renderAccess(sources, NAME, KUSTOMIZE),
        bindClusterAdmin("flux-cluster-reconciler", NAME, KUSTOMIZE),
        ...fluxController({
          component: NAME,
          name: KUSTOMIZE,
          image: images.kustomizeController,
          args: [
            // A Kustomization that waits for unhealthy objects holds a worker until its timeout.
            "--concurrent=64",
            "--requeue-dependency=2s",
            // Flux takes over what castle applied at the bootstrap.
            "--override-manager=castle",
            // Strict substitution would stop a user's Kustomization that relies on an unset variable being empty.
            renderFeatureGates(castle, [
              "CancelHealthCheckOnNewRevision=true",
              "StrictPostBuildSubstitutions=false",
            ]),
            // For Kustomizations in any namespace whose decryption names no Secret.
            `--sops-age-secret=${SOPS_SECRET}`,
            ...renderEventArgs({ castle, context }),
          ],
          artifacts: false,
        }),
      ],
    },
  };
}

/**
 * As in the upstream Flux installation: only Flux can fetch artifacts, any client can read metrics, and egress is
 * unrestricted.
 */
function networkPolicies(): Manifest[] {
  return [
    policy("allow-egress", {
      egress: [{}],
      ingress: [{ from: [{ podSelector: {} }] }],
      policyTypes: ["Ingress", "Egress"],
    }),
    policy("allow-scraping", {
      ingress: [{ from: [{ namespaceSelector: {} }], ports: [{ port: FLUX_METRICS_PORT, protocol: "TCP" }] }],
      policyTypes: ["Ingress"],
    }),
  ];
}

function policy(name: string, spec: object): Manifest {
  return {
    apiVersion: "networking.k8s.io/v1",
    kind: "NetworkPolicy",
    metadata: { name, namespace: FLUX_NAMESPACE, labels: labels("flux-system", "flux") },
    spec: { podSelector: {}, ...spec },
  };
}
