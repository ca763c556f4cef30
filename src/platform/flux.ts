import type { ComponentFiles, Descriptor, Image, Program, RenderInput } from "./component.ts";
import { slimDefinition } from "./definition.ts";
import { FLUX_NAMESPACE, fluxController } from "./flux-controller.ts";
import { networkPolicies } from "./flux-network.ts";
import { labels } from "./labels.ts";
import type { Manifest } from "./manifest.ts";
import { podSecurity } from "./pod.ts";
import type { SourceObjects } from "./sources.ts";
import { keepOnRemoval, relabel } from "./upstream.ts";

const NAME = "flux-system";
const SOURCE = "source-controller";
const KUSTOMIZE = "kustomize-controller";

const VERSION = "v1.9.6";

const IMAGES = {
  sourceController: describeImage(
    { name: SOURCE, purpose: "Flux: fetches the GitOps repository", seconds: 85 },
    { folders: ["/data"] },
  ),
  kustomizeController: describeImage(
    { name: KUSTOMIZE, purpose: "Flux: applies what the GitOps repository says", seconds: 64 },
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
    name: "flux-manifests",
    version: VERSION,
    purpose: "Flux' definitions and roles, for rendering",
    group: "flux",
    folders: [
      listFiles(SOURCE, SOURCE_KINDS, ["manager/service"]),
      listFiles(KUSTOMIZE, ["kustomize.toolkit.fluxcd.io_kustomizations"], ["rbac/cluster_role_binding"]),
    ],
  },
  render,
};

function describeImage(
  about: Pick<Program, "name" | "purpose" | "seconds">,
  details: Partial<Image["lab"]>,
): Image {
  const { name } = about;
  return {
    repository: `ghcr.io/fluxcd/${name}`,
    tag: VERSION,
    lab: {
      program: { ...about, version: VERSION, group: "flux", package: `github.com/fluxcd/${name}` },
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

function render({ sources, images }: RenderInput<typeof IMAGES>): ComponentFiles {
  const metadata = {
    name: FLUX_NAMESPACE,
    labels: { ...labels(NAME, "flux"), ...podSecurity("restricted") },
  };
  const definitions = [
    ...sources.definitions("source.toolkit.fluxcd.io"),
    ...sources.definitions("kustomize.toolkit.fluxcd.io"),
  ];
  return {
    files: {
      "namespace.yaml": [keepOnRemoval({ apiVersion: "v1", kind: "Namespace", metadata })],
      "crds.yaml": definitions.map((upstream) => slimDefinition(upstream, NAME, "flux")),
      "network-policies.yaml": networkPolicies(),
      "source-controller.yaml": [
        ...access(sources, SOURCE),
        ...fluxController({
          name: SOURCE,
          image: images.sourceController,
          // A wrong deploy key that has been mended is tried again within half a minute, not a quarter of an hour.
          args: [
            "--storage-path=/data",
            `--storage-adv-addr=${SOURCE}.${FLUX_NAMESPACE}.svc.cluster.local.`,
            "--max-retry-delay=30s",
            // As many as castle's components: after a push of castle's own all of them are fetched at once.
            "--concurrent=8",
          ],
          artifacts: true,
        }),
      ],
      "kustomize-controller.yaml": [
        ...access(sources, KUSTOMIZE),
        clusterAdmin(),
        ...fluxController({
          name: KUSTOMIZE,
          image: images.kustomizeController,
          // Each Kustomization that waits for its objects' health keeps one worker: there is one for each, and some
          // for the user's own. What castle applied at the bootstrap becomes Flux' own at its first look.
          args: [
            "--concurrent=12",
            "--requeue-dependency=2s",
            "--override-manager=castle",
            // Strict substitution would stop a user's Kustomization that relies on an unset variable being empty.
            "--feature-gates=CancelHealthCheckOnNewRevision=true,StrictPostBuildSubstitutions=false",
          ],
          artifacts: false,
        }),
      ],
    },
  };
}

/** What a controller may do, as in upstream's manifests, bound to an account of its own. */
function access(sources: SourceObjects, controller: string): Manifest[] {
  const role = relabel(sources.one(controller, "ClusterRole", "manager-role"), NAME, controller);
  const election = relabel(sources.one(controller, "Role", "leader-election-role"), NAME, controller);
  const shared = labels(NAME, controller);
  const namespace = FLUX_NAMESPACE;
  const subjects = [{ kind: "ServiceAccount", name: controller, namespace }];
  const electionName = `${controller}-leader-election`;
  return [
    {
      apiVersion: "v1",
      kind: "ServiceAccount",
      metadata: { name: controller, namespace, labels: shared },
    },
    { ...role, metadata: { ...role.metadata, name: `flux-${controller}` } },
    {
      apiVersion: "rbac.authorization.k8s.io/v1",
      kind: "ClusterRoleBinding",
      metadata: { name: `flux-${controller}`, labels: shared },
      roleRef: { apiGroup: "rbac.authorization.k8s.io", kind: "ClusterRole", name: `flux-${controller}` },
      subjects,
    },
    { ...election, metadata: { ...election.metadata, name: electionName, namespace } },
    {
      apiVersion: "rbac.authorization.k8s.io/v1",
      kind: "RoleBinding",
      metadata: { name: electionName, namespace, labels: shared },
      roleRef: { apiGroup: "rbac.authorization.k8s.io", kind: "Role", name: electionName },
      subjects,
    },
  ];
}

/** It applies whatever Git holds, roles among it, and Kubernetes lets no account grant rights that it lacks. */
function clusterAdmin(): Manifest {
  return {
    apiVersion: "rbac.authorization.k8s.io/v1",
    kind: "ClusterRoleBinding",
    metadata: { name: "flux-cluster-reconciler", labels: labels(NAME, KUSTOMIZE) },
    roleRef: { apiGroup: "rbac.authorization.k8s.io", kind: "ClusterRole", name: "cluster-admin" },
    subjects: [{ kind: "ServiceAccount", name: KUSTOMIZE, namespace: FLUX_NAMESPACE }],
  };
}
