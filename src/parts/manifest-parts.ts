import type { PartRecipe } from "./part.ts";
import { versions } from "../versions.ts";

interface Manifests {
  readonly name: string;
  readonly version: string;
  readonly purpose: string;
  readonly group: string;
  readonly module: string;
  /** Folder in the module that the files are below. */
  readonly root: string;
  /** Path in the part → path below the root. */
  readonly files: Readonly<Record<string, string>>;
}

type FileSources = Readonly<Record<string, { readonly module: string; readonly path: string }>>;

function fileSources({ module, root, files }: Pick<Manifests, "module" | "root" | "files">): FileSources {
  return Object.fromEntries(
    Object.entries(files).map(([target, path]) => [target, { module, path: `${root}/${path}` }]),
  );
}

function manifests({ name, version, purpose, group, ...rest }: Manifests): PartRecipe {
  return part({ name, version, purpose }, group, fileSources(rest));
}

function part(
  about: Pick<PartRecipe, "name" | "version" | "purpose">,
  group: string,
  files: FileSources,
): PartRecipe {
  return {
    ...about,
    set: "platform",
    needs: [],
    wanted: true,
    source: { kind: "module-files", group, files },
  };
}

function fluxFiles(controller: string, definitions: readonly string[]): FileSources {
  const rbac = ["role", "role_binding", "leader_election_role", "leader_election_role_binding"];
  const files = {
    ...Object.fromEntries(definitions.map((name) => [`crds/${name}.yaml`, `crd/bases/${name}.yaml`])),
    ...Object.fromEntries(rbac.map((name) => [`${controller}/${name}.yaml`, `rbac/${name}.yaml`])),
    [`${controller}/deployment.yaml`]: "manager/deployment.yaml",
  };
  return fileSources({ module: `github.com/fluxcd/${controller}`, root: "config", files });
}

const fluxSources = [
  "buckets",
  "externalartifacts",
  "gitrepositories",
  "helmcharts",
  "helmrepositories",
  "ocirepositories",
].map((kind) => `source.toolkit.fluxcd.io_${kind}`);

const traefikKinds = [
  "ingressroutes",
  "ingressroutetcps",
  "ingressrouteudps",
  "middlewares",
  "middlewaretcps",
  "serverstransports",
  "serverstransporttcps",
  "tlsoptions",
  "tlsstores",
  "traefikservices",
];

/**
 * The kinds that Traefik watches: it serves no Gateway while one is missing. Upstream's admission policy is left out,
 * because it would refuse the definitions of a reverted commit.
 */
const gatewayKinds = [
  "backendtlspolicies",
  "gatewayclasses",
  "gateways",
  "grpcroutes",
  "httproutes",
  "referencegrants",
  "tlsroutes",
];

const certManagerKinds = [
  "acme.cert-manager.io_challenges",
  "acme.cert-manager.io_orders",
  "cert-manager.io_certificaterequests",
  "cert-manager.io_certificates",
  "cert-manager.io_clusterissuers",
  "cert-manager.io_issuers",
];

/** Definitions and roles that the components' authors publish in their modules (Apache-2.0, Traefik's MIT). */
export const manifestParts: readonly PartRecipe[] = [
  part(
    { name: "flux-manifests", version: versions.flux, purpose: "Flux' definitions and roles, for rendering" },
    "flux",
    {
      ...fluxFiles("source-controller", fluxSources),
      ...fileSources({
        module: "github.com/fluxcd/source-controller",
        root: "config",
        files: { "source-controller/service.yaml": "manager/service.yaml" },
      }),
      ...fluxFiles("kustomize-controller", ["kustomize.toolkit.fluxcd.io_kustomizations"]),
      ...fileSources({
        module: "github.com/fluxcd/kustomize-controller",
        root: "config",
        files: { "kustomize-controller/cluster_role_binding.yaml": "rbac/cluster_role_binding.yaml" },
      }),
    },
  ),
  manifests({
    name: "metallb-manifests",
    version: versions.metallb,
    purpose: "MetalLB's manifests, for rendering",
    group: "metallb",
    module: "go.universe.tf/metallb",
    root: "config/manifests",
    files: { "metallb-native.yaml": "metallb-native.yaml" },
  }),
  part(
    {
      name: "traefik-crds",
      version: versions.traefik,
      purpose: "Definitions and roles of Traefik and the Gateway API, for rendering",
    },
    "traefik",
    {
      ...fileSources({
        module: "github.com/traefik/traefik/v3",
        root: "docs/content/reference/dynamic-configuration",
        files: {
          ...Object.fromEntries(
            traefikKinds.map((kind) => [`crds/traefik.io_${kind}.yaml`, `traefik.io_${kind}.yaml`]),
          ),
          "rbac.yaml": "kubernetes-crd-rbac.yml",
          "gateway-rbac.yaml": "kubernetes-gateway-rbac.yml",
        },
      }),
      ...fileSources({
        module: "sigs.k8s.io/gateway-api",
        root: "config/crd/standard",
        files: Object.fromEntries(
          gatewayKinds.map((kind) => [`crds/${kind}.yaml`, `gateway.networking.k8s.io_${kind}.yaml`]),
        ),
      }),
    },
  ),
  manifests({
    name: "cert-manager-manifests",
    version: versions.certManager,
    purpose: "cert-manager's definitions and roles, for rendering",
    group: "cert-manager",
    module: "github.com/cert-manager/cert-manager",
    root: "deploy",
    files: {
      ...Object.fromEntries(certManagerKinds.map((kind) => [`crds/${kind}.yaml`, `crds/${kind}.yaml`])),
      // Roles are published as templates of a chart alone.
      ...Object.fromEntries(
        ["rbac", "cainjector-rbac", "webhook-rbac"].map((name) => [
          `chart/${name}.yaml`,
          `charts/cert-manager/templates/${name}.yaml`,
        ]),
      ),
    },
  }),
];
