import type { Castle } from "../spec/castle.ts";
import { ownImage } from "../spec/defaults.ts";
import { versions } from "../versions.ts";

/** What the platform needs besides the spec: where this castle's repository, images and CA are. */
export interface PlatformContext {
  readonly repository: {
    /** As the nodes reach it; http, https or ssh. */
    readonly url: string;
    /** The Secret in flux-system with the credentials, in the keys that Flux' GitRepository reads. */
    readonly secret?: string;
  };
  /** Stands instead of the official image of the same name. */
  readonly images?: Partial<PlatformImages>;
  /** Site's name → image with tag or digest; a site that is not in it shows the placeholder. */
  readonly siteImages?: Readonly<Record<string, string>>;
  /** Stands instead of the directory that the spec names. */
  readonly acme?: {
    /** Address of the ACME directory. */
    readonly directory: string;
    /** PEM: the authority that signed the directory's own certificate, if it is not a public one. */
    readonly caBundle?: string;
    /** ADDRESS:PORT of a name server that takes updates, which stands instead of the provider of DNS that the spec names. */
    readonly nameServer?: string;
  };
}

/** With tag or digest. */
export interface PlatformImages {
  readonly sourceController: string;
  readonly kustomizeController: string;
  readonly metallbController: string;
  readonly metallbSpeaker: string;
  readonly traefik: string;
  readonly certManagerController: string;
  readonly certManagerWebhook: string;
  readonly certManagerCainjector: string;
  /** Answers challenges, in a pod for each. */
  readonly certManagerAcmesolver: string;
  readonly prometheus: string;
  readonly alertmanager: string;
  readonly nodeExporter: string;
  readonly grafana: string;
  /** castle's own: measures what has no ready metric. */
  readonly exporter: string;
  /** castle's own: the page that a site shows before its first release. */
  readonly placeholder: string;
}

const OFFICIAL: Omit<PlatformImages, "exporter" | "placeholder"> = {
  sourceController: `ghcr.io/fluxcd/source-controller:${versions.flux}`,
  kustomizeController: `ghcr.io/fluxcd/kustomize-controller:${versions.flux}`,
  metallbController: `quay.io/metallb/controller:${versions.metallb}`,
  metallbSpeaker: `quay.io/metallb/speaker:${versions.metallb}`,
  traefik: `docker.io/library/traefik:${versions.traefik.slice(1)}`,
  certManagerController: `quay.io/jetstack/cert-manager-controller:${versions.certManager}`,
  certManagerWebhook: `quay.io/jetstack/cert-manager-webhook:${versions.certManager}`,
  certManagerCainjector: `quay.io/jetstack/cert-manager-cainjector:${versions.certManager}`,
  certManagerAcmesolver: `quay.io/jetstack/cert-manager-acmesolver:${versions.certManager}`,
  prometheus: `quay.io/prometheus/prometheus:${versions.prometheus}`,
  alertmanager: `quay.io/prometheus/alertmanager:${versions.alertmanager}`,
  nodeExporter: `quay.io/prometheus/node-exporter:${versions.nodeExporter}`,
  grafana: `docker.io/grafana/grafana:${versions.grafana.slice(1)}`,
};

/** castle's own come from the registry that the spec names, or from the lab's. */
export function platformImages(
  { registry }: Pick<Castle, "registry">,
  { images }: Pick<PlatformContext, "images"> = {},
): PlatformImages {
  return {
    ...OFFICIAL,
    exporter: ownImage(registry, "exporter", versions.exporter),
    placeholder: ownImage(registry, "placeholder", versions.placeholder),
    ...images,
  };
}
