import type { ComponentFiles, Descriptor, Image, RenderInput } from "./component.ts";
import { slimDefinition } from "./definition.ts";
import { labels } from "./labels.ts";
import {
  controllerDeployment,
  METALLB_NAMESPACE,
  SPEAKER_EXCLUSIONS,
  speakerDaemonSet,
} from "./metallb-workloads.ts";
import type { Manifest } from "./manifest.ts";
import { renderBinding, renderNamespace } from "./objects.ts";
import { relabel } from "./upstream.ts";
import { isMapping } from "../../spec/config-tree.ts";

const NAME = "metallb";
const namespace = METALLB_NAMESPACE;
const POOL = "castle";
const VERSION = "v0.16.1";
const MODULE = "go.universe.tf/metallb";

const IMAGES = {
  metallbController: describeImage("controller", "Assigns addresses to Services of type LoadBalancer", 190),
  metallbSpeaker: describeImage("speaker", "Announces load balancer addresses on the LAN", 10),
};

/** MetalLB in its native layer-2 mode, no FRR, no BGP session, and the cluster's addresses. */
export const metallb: Descriptor<typeof IMAGES> = {
  isEnabled: ({ loadBalancer }) => loadBalancer !== undefined && loadBalancer.provider === undefined,
  dependsOn: [],
  images: IMAGES,
  manifests: {
    name: "metallb-manifests",
    version: VERSION,
    purpose: "MetalLB's manifests, for rendering",
    group: NAME,
    folders: [
      { module: MODULE, root: "config/manifests", files: [["metallb-native.yaml", "metallb-native.yaml"]] },
    ],
  },
  render,
};

function describeImage(name: string, purpose: string, seconds: number): Image {
  const source = { version: VERSION, group: NAME, package: `${MODULE}/${name}` };
  const program = { name: `metallb-${name}`, purpose, seconds, ...source };
  const path = `/${name}`;
  return { repository: `quay.io/metallb/${name}`, tag: VERSION, lab: { program, path, entrypoint: [path] } };
}

function render({ castle, sources, images }: RenderInput<typeof IMAGES>): ComponentFiles {
  const upstream = (kind: string, name: string, of: string) =>
    relabel(sources.one(NAME, kind, name), NAME, of);
  const access = (account: string, role: string) => [
    upstream("ServiceAccount", account, account),
    upstream("ClusterRole", `metallb-system:${account}`, account),
    upstream("ClusterRoleBinding", `metallb-system:${account}`, account),
    upstream("Role", role, account),
    upstream("RoleBinding", role, account),
  ];
  return {
    files: {
      // The speaker answers ARP on the node's own network card.
      "namespace.yaml": [renderNamespace(namespace, labels(NAME, NAME), "privileged")],
      "crds.yaml": sources.definitions("metallb.io").map((upstream) => slimDefinition(upstream, NAME, NAME)),
      "rbac.yaml": [
        ...access("controller", "controller"),
        ...access("speaker", "pod-lister"),
        bindTokenReviews(),
      ],
      "webhook.yaml": [
        // Empty in Git: the controller makes its own certificate and puts it here.
        upstream("Secret", "metallb-webhook-cert", "controller"),
        upstream("Service", "metallb-webhook-service", "controller"),
        ignoreWebhookFailure(
          upstream("ValidatingWebhookConfiguration", "metallb-webhook-configuration", "controller"),
        ),
      ],
      "controller.yaml": [controllerDeployment(images.metallbController)],
      "speaker.yaml": [
        upstream("ConfigMap", SPEAKER_EXCLUSIONS, "speaker"),
        speakerDaemonSet(images.metallbSpeaker, castle),
      ],
      "pool.yaml": poolObjects(castle.loadBalancer?.pool ?? ""),
    },
  };
}

/** MetalLB asks the API server whether a client may read its metrics. Upstream's plain manifests do not allow that. */
function bindTokenReviews(): Manifest {
  const metadata = { name: `${namespace}:auth-delegator`, labels: labels(NAME, NAME) };
  const accounts = ["controller", "speaker"].map((name) => ({ name, namespace }));
  return renderBinding(metadata, { kind: "ClusterRole", name: "system:auth-delegator" }, ...accounts);
}

/** @param pool FIRST-LAST */
function poolObjects(pool: string): readonly Manifest[] {
  const metadata = { name: POOL, namespace, labels: labels(NAME, POOL) };
  const apiVersion = "metallb.io/v1beta1";
  return [
    { apiVersion, kind: "IPAddressPool", metadata, spec: { addresses: [pool] } },
    { apiVersion, kind: "L2Advertisement", metadata, spec: { ipAddressPools: [POOL] } },
  ];
}

/**
 * Makes the webhook non-blocking. Its certificate can take a minute to reach the controller, and losing the
 * controller's node would otherwise block pool changes.
 */
function ignoreWebhookFailure(configuration: Manifest): Manifest {
  const { webhooks } = configuration;
  if (!Array.isArray(webhooks)) return configuration;
  const changes = { failurePolicy: "Ignore", timeoutSeconds: 2 };
  return {
    ...configuration,
    webhooks: webhooks.map((webhook: unknown) => (isMapping(webhook) ? { ...webhook, ...changes } : webhook)),
  };
}
