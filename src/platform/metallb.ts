import type { Castle } from "../spec/castle.ts";
import type { Component } from "./component.ts";
import { slimDefinition } from "./definition.ts";
import { labels } from "./labels.ts";
import {
  controllerDeployment,
  METALLB_NAMESPACE,
  SPEAKER_EXCLUSIONS,
  speakerDaemonSet,
} from "./metallb-workloads.ts";
import { isFields, type Manifest } from "./manifest.ts";
import { podSecurity } from "./pod.ts";
import type { SourceObjects } from "./sources.ts";
import type { PlatformImages } from "./platform-context.ts";
import { relabel } from "./upstream.ts";

const NAME = "metallb";
const namespace = METALLB_NAMESPACE;
const POOL = "castle";

/** MetalLB in its native layer-2 mode, no FRR, no BGP session, and the castle's addresses. */
export function metallb(castle: Castle, sources: SourceObjects, images: PlatformImages): Component {
  const workers = castle.nodes.filter(({ role }) => role === "worker").length;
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
    name: NAME,
    dependsOn: [],
    files: {
      "namespace.yaml": [
        {
          apiVersion: "v1",
          kind: "Namespace",
          // The speaker answers ARP on the node's own network card.
          metadata: { name: namespace, labels: { ...labels(NAME, NAME), ...podSecurity("privileged") } },
        },
      ],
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
        speakerDaemonSet(images.metallbSpeaker, workers),
      ],
      "pool.yaml": poolObjects(castle.loadBalancer?.pool ?? ""),
    },
  };
}

/** MetalLB asks the API server whether a client may read its metrics. Upstream's plain manifests do not allow that. */
function bindTokenReviews(): Manifest {
  return {
    apiVersion: "rbac.authorization.k8s.io/v1",
    kind: "ClusterRoleBinding",
    metadata: { name: `${namespace}:auth-delegator`, labels: labels(NAME, NAME) },
    roleRef: { apiGroup: "rbac.authorization.k8s.io", kind: "ClusterRole", name: "system:auth-delegator" },
    subjects: ["controller", "speaker"].map((name) => ({ kind: "ServiceAccount", name, namespace })),
  };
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
 * The webhook validates when it answers, and blocks nothing when it does not: its certificate reaches the controller up
 * to a minute after its start, and a node that died with the controller would otherwise shut out every change of the
 * pool.
 */
function ignoreWebhookFailure(configuration: Manifest): Manifest {
  const { webhooks } = configuration;
  if (!Array.isArray(webhooks)) return configuration;
  const changes = { failurePolicy: "Ignore", timeoutSeconds: 2 };
  return {
    ...configuration,
    webhooks: webhooks.map((webhook: unknown) => (isFields(webhook) ? { ...webhook, ...changes } : webhook)),
  };
}
