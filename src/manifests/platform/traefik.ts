import type { ComponentFiles, Descriptor, RenderInput } from "./component.ts";
import { slimDefinition } from "./definition.ts";
import { gatewayObjects } from "./gateway.ts";
import { labels, selector } from "./labels.ts";
import type { Manifest } from "./manifest.ts";
import { renderBinding, renderBudget, renderNamespace } from "./objects.ts";
import type { SourceObjects } from "./sources.ts";
import { readinessRoute, RETRY, traefikDeployment } from "./traefik-deployment.ts";
import { relabel } from "./upstream.ts";
import { renderIngressService } from "./traefik-service.ts";

const NAME = "traefik";
export const TRAEFIK_NAMESPACE = "traefik";
/** The Service that has the cluster's ingress address. */
export const TRAEFIK_SERVICE = NAME;
const namespace = TRAEFIK_NAMESPACE;
/** The upstream roles (for Traefik's own routes and Ingresses, and for the Gateway API) and castle's names for them. */
const ROLES = {
  "traefik-ingress-controller": "traefik-ingress-controller",
  "gateway-role": "traefik-gateway-controller",
} as const;

const TRAEFIK_KINDS = [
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
const GATEWAY_KINDS = [
  "backendtlspolicies",
  "gatewayclasses",
  "gateways",
  "grpcroutes",
  "httproutes",
  "referencegrants",
  "tlsroutes",
];

const VERSION = "v3.7.13";
const MODULE = "github.com/traefik/traefik/v3";

const IMAGES = {
  traefik: {
    repository: "docker.io/library/traefik",
    tag: VERSION.slice(1),
    lab: {
      program: {
        name: NAME,
        version: VERSION,
        purpose: "The ingress",
        seconds: 77,
        group: NAME,
        package: `${MODULE}/cmd/traefik`,
        ldflags: `-X ${MODULE}/pkg/version.Version=${VERSION.slice(1)}`,
      },
      path: "/traefik",
      entrypoint: ["/traefik"],
      certificates: true,
    },
  },
};

export const traefik: Descriptor<typeof IMAGES> = {
  isEnabled: ({ ingress }) => ingress !== undefined,
  dependsOn: [],
  images: IMAGES,
  manifests: {
    name: "traefik-crds",
    version: VERSION,
    purpose: "Definitions and roles of Traefik and the Gateway API, for rendering",
    group: NAME,
    folders: [
      {
        module: MODULE,
        root: "docs/content/reference/dynamic-configuration",
        files: [
          ...TRAEFIK_KINDS.map(
            (kind) => [`crds/traefik.io_${kind}.yaml`, `traefik.io_${kind}.yaml`] as const,
          ),
          ["rbac.yaml", "kubernetes-crd-rbac.yml"],
          ["gateway-rbac.yaml", "kubernetes-gateway-rbac.yml"],
        ],
      },
      {
        module: "sigs.k8s.io/gateway-api",
        root: "config/crd/standard",
        files: GATEWAY_KINDS.map((kind) => [`crds/${kind}.yaml`, `gateway.networking.k8s.io_${kind}.yaml`]),
      },
    ],
  },
  render,
};

/**
 * The CRDs for all routes that Traefik reads, in a separate folder that nothing waits for. `castle up` has already
 * applied them, and applying them again takes seconds that would delay the ingress.
 */
export const traefikDefinitions: Descriptor = {
  isEnabled: ({ ingress }) => ingress !== undefined,
  dependsOn: ["metallb"],
  images: {},
  render({ sources }) {
    const slim = (group: string, name: string) =>
      sources.definitions(group).map((upstream) => slimDefinition(upstream, "traefik-crds", name));
    return {
      files: {
        "crds.yaml": slim("traefik.io", NAME),
        "gateway-api.yaml": slim("gateway.networking.k8s.io", "gateway-api"),
      },
    };
  },
};

function render({ castle, sources, images }: RenderInput<typeof IMAGES>): ComponentFiles {
  const metadata = { name: NAME, namespace, labels: labels(NAME, NAME) };
  return {
    files: {
      "namespace.yaml": [renderNamespace(namespace, metadata.labels, "restricted")],
      "rbac.yaml": [{ apiVersion: "v1", kind: "ServiceAccount", metadata }, ...renderRoles(sources)],
      "deployment.yaml": [
        traefikDeployment(castle, namespace, images.traefik),
        readinessRoute(namespace),
        renderBudget(metadata, selector(NAME, NAME)),
      ],
      "service.yaml": [renderIngressService(castle, metadata)],
      "gateway.yaml": gatewayObjects(castle, NAME),
      "middleware.yaml": [
        {
          apiVersion: "traefik.io/v1alpha1",
          kind: "Middleware",
          metadata: { ...metadata, name: RETRY },
          // Another replica of a site answers when the first could not be reached; a request that was sent is not
          // repeated.
          spec: { retry: { attempts: 6, initialInterval: "10ms" } },
        },
        {
          apiVersion: "networking.k8s.io/v1",
          kind: "IngressClass",
          metadata: {
            name: NAME,
            labels: labels(NAME, NAME),
            annotations: { "ingressclass.kubernetes.io/is-default-class": "true" },
          },
          spec: { controller: "traefik.io/ingress-controller" },
        },
      ],
    },
  };
}

function renderRoles(sources: SourceObjects): Manifest[] {
  return Object.entries(ROLES).flatMap(([role, name]) => {
    const upstream = relabel(sources.one(NAME, "ClusterRole", role), NAME, NAME);
    const metadata = { name, labels: labels(NAME, NAME) };
    return [
      { ...upstream, metadata: { ...upstream.metadata, name } },
      renderBinding(metadata, { kind: "ClusterRole", name }, { name: NAME, namespace }),
    ];
  });
}
