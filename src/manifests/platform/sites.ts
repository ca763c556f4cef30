import type { Castle, Site } from "../../spec/castle.ts";
import { findClusterDns } from "../../spec/patch-facts.ts";
import { DIRECTORY_ANNOTATION } from "../../formats/kubernetes-keys.ts";
import { type Descriptor, OWN_REGISTRY, type RenderInput } from "./component.ts";
import { plain, secure } from "./entry-points.ts";
import { type Issuer, ISSUER_KIND, siteIssuer } from "./issuers.ts";
import { labels, selector } from "./labels.ts";
import type { Manifest } from "./manifest.ts";
import { renderBudget, renderDeployment, renderNamespace, renderService } from "./objects.ts";
import { restrictedContainer, spread, countReplicas } from "./pod.ts";
import { SITE, SITE_CERTIFICATE, siteNamespace } from "./site-names.ts";

const COMPONENT = "sites";
const PEERS = `${SITE}-peers`;
const matchLabels = selector(COMPONENT, SITE);
const HTTP = { name: "http", containerPort: 8080, protocol: "TCP" };

/** The page that a site shows before its first release. `castle up` builds it like a site. */
const IMAGES = { placeholder: { repository: `${OWN_REGISTRY}placeholder`, tag: "v1", lab: undefined } };

/** One file and one namespace per site. */
export const sites: Descriptor<typeof IMAGES> = {
  isEnabled: ({ sites = [] }) => sites.length > 0,
  dependsOn: [],
  images: IMAGES,
  render: (input) => ({
    files: Object.fromEntries(
      (input.castle.sites ?? []).map((site) => [
        `${siteNamespace(site.name)}.yaml`,
        siteObjects(site, input),
      ]),
    ),
  }),
};

function siteObjects(site: Site, { castle, images, context }: RenderInput<typeof IMAGES>): Manifest[] {
  const namespace = siteNamespace(site.name);
  const metadata = { name: SITE, namespace, labels: labels(COMPONENT, SITE) };
  const image = context.siteImages?.[site.name] ?? images.placeholder;
  return [
    renderNamespace(namespace, metadata.labels, "restricted"),
    deployment(castle, metadata, image),
    renderBudget(metadata, matchLabels),
    renderService(metadata, HTTP.name, 80, matchLabels),
    ...peers(castle, namespace),
    ...(castle.ingress === undefined ? [] : route(metadata, site, castle.ingress.tls !== undefined)),
    ...certificate(metadata, site, siteIssuer(castle, context.acme)),
  ];
}

function deployment(castle: Castle, metadata: Manifest["metadata"], image: string): Manifest {
  return renderDeployment(metadata, {
    progressDeadlineSeconds: 120,
    replicas: countReplicas(castle),
    matchLabels,
    // Starts all new pods in parallel with the old ones, so a rollout takes one startup time instead of one per
    // replica.
    strategy: { rollingUpdate: { maxSurge: "100%", maxUnavailable: 0 }, type: "RollingUpdate" },
    pod: {
      automountServiceAccountToken: false,
      containers: [
        {
          name: SITE,
          image,
          // Finish in-flight requests after the pod is removed from the Service.
          lifecycle: { preStop: { sleep: { seconds: 5 } } },
          ports: [HTTP],
          readinessProbe: {
            failureThreshold: 3,
            httpGet: { path: "/healthz", port: HTTP.name },
            periodSeconds: 1,
            // Allow for slow responses on a busy node.
            timeoutSeconds: 5,
          },
          resources: { limits: { memory: "128Mi" }, requests: { cpu: "10m", memory: "16Mi" } },
          securityContext: restrictedContainer,
          volumeMounts: [
            { name: "peers", mountPath: "/etc/nginx/peers", readOnly: true },
            { name: "tmp", mountPath: "/tmp" },
          ],
        },
      ],
      terminationGracePeriodSeconds: 30,
      topologySpreadConstraints: spread(matchLabels, castle),
      volumes: [
        { name: "peers", configMap: { name: PEERS } },
        { name: "tmp", emptyDir: {} },
      ],
    },
  });
}

/** Where a pod asks for an asset that only another release has: docs/concepts/decisions/assets-of-two-releases.md. */
function peers(castle: Castle, namespace: string): Manifest[] {
  const metadata = { name: PEERS, namespace, labels: labels(COMPONENT, SITE) };
  // An address, because nginx does not start if it cannot resolve the name of its resolver.
  const { address, domain } = findClusterDns(castle);
  const host = `${PEERS}.${namespace}.svc.${domain}:${HTTP.containerPort}`;
  return [
    {
      apiVersion: "v1",
      kind: "Service",
      metadata,
      spec: {
        clusterIP: "None",
        ports: [{ name: HTTP.name, port: HTTP.containerPort, protocol: "TCP", targetPort: HTTP.name }],
        // Makes a new pod resolvable before it gets traffic, and an old one while it drains.
        publishNotReadyAddresses: true,
        selector: matchLabels,
      },
    },
    {
      apiVersion: "v1",
      kind: "ConfigMap",
      metadata,
      data: {
        "peers.conf": `set $castle_peers "${host}";\nresolver ${address} valid=1s ipv6=off;\n`,
      },
    },
  ];
}

function certificate(
  metadata: Manifest["metadata"],
  { host }: Site,
  issuer: Issuer | undefined,
): readonly Manifest[] {
  if (issuer === undefined) return [];
  return [
    {
      apiVersion: "cert-manager.io/v1",
      kind: "Certificate",
      metadata,
      spec: {
        dnsNames: [host],
        issuerRef: { group: "cert-manager.io", kind: ISSUER_KIND, name: issuer.name },
        // Changing the key type would reissue certificates, including those that castle has saved.
        privateKey: { algorithm: "ECDSA", encoding: "PKCS8", rotationPolicy: "Always", size: 256 },
        secretName: SITE_CERTIFICATE,
        secretTemplate: {
          annotations: { [DIRECTORY_ANNOTATION]: issuer.directory },
          labels: { "app.kubernetes.io/managed-by": "castle" },
        },
      },
    },
  ];
}

function route(metadata: Manifest["metadata"], { host }: Site, tls: boolean): Manifest[] {
  return [
    {
      apiVersion: "traefik.io/v1alpha1",
      kind: "ServersTransport",
      metadata,
      // Reuse connections only under load: docs/concepts/decisions/worker-loss.md.
      spec: {
        forwardingTimeouts: { dialTimeout: "150ms", idleConnTimeout: "100ms" },
        maxIdleConnsPerHost: 200,
      },
    },
    {
      apiVersion: "traefik.io/v1alpha1",
      kind: "IngressRoute",
      metadata,
      spec: {
        entryPoints: [tls ? secure.name : plain.name],
        routes: [
          {
            kind: "Rule",
            match: `Host(\`${host}\`)`,
            services: [{ name: SITE, port: HTTP.name, serversTransport: SITE }],
          },
        ],
        ...(tls ? { tls: { secretName: SITE_CERTIFICATE } } : {}),
      },
    },
  ];
}
