import { stringify } from "yaml";
import type { Castle } from "../../spec/castle.ts";
import { sha256 } from "../../support/sha256.ts";
import { CONFIG_ANNOTATION } from "../../formats/kubernetes-keys.ts";
import { IMAGES, MANIFESTS } from "./cert-manager-parts.ts";
import { checkAtIngress, selectNameServers } from "./challenge-checks.ts";
import type { ComponentFiles, Descriptor, References, RenderInput } from "./component.ts";
import { slimDefinition } from "./definition.ts";
import { CERT_MANAGER, clusterIssuer, ISSUER_KIND, listIssuers, siteIssuer } from "./issuers.ts";
import { labels, selector } from "./labels.ts";
import type { Manifest } from "./manifest.ts";
import {
  allow,
  annotateMetrics,
  exposeField,
  renderBinding,
  renderDeployment,
  renderNamespace,
  renderService,
} from "./objects.ts";
import { restrictedContainer } from "./pod.ts";
import { relabel } from "./upstream.ts";

const NAME = CERT_MANAGER;
export const CERT_MANAGER_NAMESPACE = CERT_MANAGER;
const namespace = CERT_MANAGER_NAMESPACE;
const WEBHOOK = `${NAME}-webhook`;
const INJECTOR = `${NAME}-cainjector`;
/** The Secret in which the webhook stores its CA. */
const WEBHOOK_CA = `${WEBHOOK}-ca`;
const CONFIG_FOLDER = "/etc/cert-manager";
const METRICS = { name: "metrics", containerPort: 9402, protocol: "TCP" } as const;
const RBAC = "rbac.authorization.k8s.io";

/**
 * cert-manager as its chart would install it, plus the cluster's issuers. If the user already has cert-manager, castle
 * adds only the issuers.
 */
export const certManager: Descriptor<typeof IMAGES> = {
  isEnabled: ({ ingress }) => ingress?.tls !== undefined,
  dependsOn: [],
  images: IMAGES,
  manifests: MANIFESTS,
  render,
};

function render({ castle, sources, images, context }: RenderInput<typeof IMAGES>): ComponentFiles {
  const issuers = { "issuers.yaml": listIssuers(castle, context.acme).map(clusterIssuer) };
  if (castle.ingress?.tls?.certManager === "external") return { files: issuers };
  return {
    files: {
      "namespace.yaml": [certManagerNamespace()],
      "controller.yaml": [
        ...workload({
          name: NAME,
          image: images.certManagerController,
          config: controllerConfig(castle, images),
          memory: "256Mi",
          probe: { path: "/livez", port: { name: "healthz", containerPort: 9403 } },
          ...checkAtIngress(castle),
        }),
        ...sources.all(NAME, "ClusterRole").flatMap((role) => controllerRole(role)),
        ...election(NAME, "cert-manager-controller"),
      ],
      "webhook.yaml": webhookObjects(images),
      "cainjector.yaml": [
        ...workload({
          name: INJECTOR,
          image: images.certManagerCainjector,
          config: {
            apiVersion: "cainjector.config.cert-manager.io/v1alpha1",
            kind: "CAInjectorConfiguration",
            leaderElectionConfig: { namespace },
          },
          memory: "256Mi",
        }),
        ...granted(INJECTOR, relabel(sources.one(NAME, "ClusterRole", "cainjector"), NAME, INJECTOR)),
        ...election(INJECTOR, "cert-manager-cainjector-leader-election"),
      ],
      ...issuers,
    },
  };
}

/**
 * A separate folder: the API server takes seconds to apply CRDs of this size, and the controller need not wait, because
 * `castle up` has already applied them.
 */
export const certManagerDefinitions: Descriptor = {
  isEnabled: ({ ingress }) => ingress?.tls !== undefined && ingress.tls.certManager !== "external",
  dependsOn: ["traefik-crds"],
  images: {},
  render: ({ sources }) => ({
    files: {
      "crds.yaml": ["acme.cert-manager.io", "cert-manager.io"]
        .flatMap((group) => sources.definitions(group))
        .map((upstream) => slimDefinition(upstream, "cert-manager-crds", NAME)),
    },
  }),
};

/** `castle up` makes it before Flux does, with the Secrets that issuers read. */
export function certManagerNamespace(): Manifest {
  return renderNamespace(namespace, labels(NAME, NAME), "restricted");
}

function controllerConfig(castle: Castle, images: References<typeof IMAGES>): object {
  return {
    apiVersion: "controller.config.cert-manager.io/v1alpha1",
    kind: "ControllerConfiguration",
    clusterResourceNamespace: namespace,
    leaderElectionConfig: { namespace },
    enableGatewayAPI: true,
    // For Ingresses that ask for a certificate by `kubernetes.io/tls-acme` and name no issuer.
    ingressShimConfig: {
      defaultIssuerName: siteIssuer(castle, undefined)?.name ?? "",
      defaultIssuerKind: ISSUER_KIND,
    },
    acmeHTTP01Config: { solverImage: images.certManagerAcmesolver },
    // The self-check interval, which also applies to HTTP challenges.
    acmeDNS01Config: { checkRetryPeriod: "2s", ...selectNameServers(castle) },
    // Let's Encrypt allows five failed challenges per name per hour. The delay doubles after each failure.
    certificateRequestMinimumBackoffDuration: "15m",
  };
}

interface Workload {
  readonly name: string;
  readonly image: string;
  readonly config: object;
  readonly memory: string;
  readonly probe?: {
    readonly path: string;
    readonly port: { readonly name: string; readonly containerPort: number };
  };
  readonly ports?: readonly object[];
  readonly hostAliases?: readonly object[];
}

/** One of cert-manager's programs, with its account and its configuration. */
function workload(wanted: Workload): readonly Manifest[] {
  const { name, image, config, memory, probe, ports = [], hostAliases } = wanted;
  const metadata = { name, namespace, labels: labels(NAME, name) };
  const text = stringify(config, { lineWidth: 0 });
  const httpGet = probe && { path: probe.path, port: probe.port.name };
  return [
    { apiVersion: "v1", kind: "ServiceAccount", metadata },
    { apiVersion: "v1", kind: "ConfigMap", metadata, data: { "config.yaml": text } },
    renderDeployment(metadata, {
      progressDeadlineSeconds: 120,
      matchLabels: selector(NAME, name),
      annotations: {
        // A mounted file takes minutes to update; a new pod sees the change immediately.
        [CONFIG_ANNOTATION]: sha256(text).slice(0, 16),
        ...annotateMetrics(METRICS.containerPort),
      },
      pod: {
        containers: [
          {
            name,
            image,
            args: [`--config=${CONFIG_FOLDER}/config.yaml`],
            env: [exposeField("POD_NAMESPACE", "metadata.namespace")],
            ports: [METRICS, ...ports, ...(probe === undefined ? [] : [{ ...probe.port, protocol: "TCP" }])],
            ...(httpGet && {
              livenessProbe: {
                failureThreshold: 8,
                httpGet,
                initialDelaySeconds: 10,
                timeoutSeconds: 15,
              },
              readinessProbe: { httpGet, periodSeconds: 2, timeoutSeconds: 5 },
            }),
            resources: { limits: { memory }, requests: { cpu: "10m", memory: "32Mi" } },
            securityContext: restrictedContainer,
            volumeMounts: [{ name: "config", mountPath: CONFIG_FOLDER, readOnly: true }],
          },
        ],
        ...(hostAliases === undefined ? {} : { hostAliases }),
        serviceAccountName: name,
        volumes: [{ name: "config", configMap: { name } }],
      },
    }),
  ];
}

/** The roles for users are aggregated into Kubernetes' built-in roles, and have no binding. */
function controllerRole(upstream: Manifest): readonly Manifest[] {
  const { name } = upstream.metadata;
  if (!name.startsWith(`${NAME}-`)) return [];
  const role = relabel(upstream, NAME, NAME);
  if (!name.startsWith(`${NAME}-controller-`)) return [role];
  if (!name.includes("approve")) return granted(NAME, role);
  const signers = ["issuers", "clusterissuers"].map((kind) => `${kind}.cert-manager.io/*`);
  const rule = { apiGroups: ["cert-manager.io"], resources: ["signers"], verbs: ["approve"] };
  return granted(NAME, { ...role, rules: [{ ...rule, resourceNames: signers }] });
}

/** @param role in the namespace if it names one, else in the whole cluster */
function granted(account: string, role: Manifest): readonly Manifest[] {
  const { name, namespace: where } = role.metadata;
  const metadata = { name, ...(where !== undefined && { namespace: where }), labels: labels(NAME, account) };
  return [role, renderBinding(metadata, { kind: role.kind, name }, { name: account, namespace })];
}

function ownRole(account: string, purpose: string, kind: "ClusterRole" | "Role", rules: readonly object[]) {
  const place = kind === "Role" ? { namespace } : {};
  const metadata = { name: `${account}:${purpose}`, ...place, labels: labels(NAME, account) };
  return granted(account, { apiVersion: `${RBAC}/v1`, kind, metadata, rules });
}

/** RBAC cannot restrict `create` by resource name. */
function oneObject(apiGroup: string, resource: string, name: string): readonly object[] {
  const change = allow(apiGroup, [resource], ["get", "list", "patch", "update", "watch"]);
  return [allow(apiGroup, [resource], ["create"]), { ...change, resourceNames: [name] }];
}

function election(account: string, lease: string): readonly Manifest[] {
  return ownRole(account, "leaderelection", "Role", oneObject("coordination.k8s.io", "leases", lease));
}

/**
 * The webhook fails open. The injector provides its CA to the API servers only some time after both start, and
 * otherwise the failure of its node would block every certificate.
 */
function webhookObjects(images: References<typeof IMAGES>): readonly Manifest[] {
  const port = { name: "https", containerPort: 10_250, protocol: "TCP" };
  const metadata = { name: WEBHOOK, namespace, labels: labels(NAME, WEBHOOK) };
  const dnsNames = ["", `.${namespace}`, `.${namespace}.svc`].map((end) => `${WEBHOOK}${end}`);
  return [
    ...workload({
      name: WEBHOOK,
      image: images.certManagerWebhook,
      config: {
        apiVersion: "webhook.config.cert-manager.io/v1alpha1",
        kind: "WebhookConfiguration",
        securePort: port.containerPort,
        tlsConfig: { dynamic: { secretNamespace: namespace, secretName: WEBHOOK_CA, dnsNames } },
      },
      memory: "128Mi",
      ports: [port],
      probe: { path: "/livez", port: { name: "healthz", containerPort: 6080 } },
    }),
    ...ownRole(WEBHOOK, "dynamic-serving", "Role", oneObject("", "secrets", WEBHOOK_CA)),
    ...ownRole(WEBHOOK, "subjectaccessreviews", "ClusterRole", [
      allow("authorization.k8s.io", ["subjectaccessreviews"], ["create"]),
    ]),
    renderService(metadata, port.name, 443, selector(NAME, WEBHOOK)),
    webhookConfiguration("Mutating", "/mutate", {
      apiGroups: ["cert-manager.io"],
      operations: ["CREATE"],
      resources: ["certificaterequests"],
    }),
    webhookConfiguration("Validating", "/validate", {
      apiGroups: ["cert-manager.io", "acme.cert-manager.io"],
      operations: ["CREATE", "UPDATE"],
      resources: ["*/*"],
    }),
  ];
}

function webhookConfiguration(kind: "Mutating" | "Validating", path: string, rule: object): Manifest {
  return {
    apiVersion: "admissionregistration.k8s.io/v1",
    kind: `${kind}WebhookConfiguration`,
    metadata: {
      name: WEBHOOK,
      labels: labels(NAME, WEBHOOK),
      annotations: { "cert-manager.io/inject-ca-from-secret": `${namespace}/${WEBHOOK_CA}` },
    },
    webhooks: [
      {
        name: "webhook.cert-manager.io",
        admissionReviewVersions: ["v1"],
        clientConfig: { service: { name: WEBHOOK, namespace, path } },
        failurePolicy: "Ignore",
        matchPolicy: "Equivalent",
        rules: [{ apiVersions: ["v1"], ...rule }],
        sideEffects: "None",
        timeoutSeconds: 2,
      },
    ],
  };
}
