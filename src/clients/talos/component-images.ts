import type { MachinePatch } from "../../spec/castle.ts";
import { getAt, setAt } from "../../spec/config-tree.ts";
import type { Secret } from "../../support/secret.ts";
import { joinDocuments, splitDocuments } from "./config-text.ts";

/** The path in the v1alpha1 document, then the kind of document that can replace it and the path in that. */
type ImagePath = readonly [string, string, string];
type ImagePaths = Readonly<Record<string, ImagePath>>;
type Images = Readonly<Partial<Record<string, string>>>;

/** Where a machine configuration names the image of each component of Kubernetes. */
const IMAGE_PATHS = {
  "kube-apiserver": ["cluster.apiServer.image", "KubeAPIServerConfig", "image"],
  "kube-controller-manager": ["cluster.controllerManager.image", "KubeControllerManagerConfig", "image"],
  "kube-scheduler": ["cluster.scheduler.image", "KubeSchedulerConfig", "image"],
  "kube-proxy": ["cluster.proxy.image", "KubeProxyConfig", "image"],
  kubelet: ["machine.kubelet.image", "KubeletConfig", "image"],
} as const;

const INSTALLER_PATH: ImagePath = ["machine.install.image", "UnattendedInstallConfig", "installer.image"];

function locateImage(documents: readonly MachinePatch[], [inV1alpha1, kind, inDocument]: ImagePath) {
  const document = documents.find((one) => one["kind"] === kind);
  return document === undefined
    ? { document: documents.find((one) => one["kind"] === undefined), field: inV1alpha1 }
    : { document, field: inDocument };
}

export type ImageName = keyof typeof IMAGE_PATHS;

/** By component. Images that the configuration does not set are omitted. */
export type ComponentImages = Readonly<Partial<Record<ImageName, string>>>;

export function readComponentImages(config: string): ComponentImages {
  return readImages(config, IMAGE_PATHS);
}

/** @param kubernetes the version for a configuration that names no image */
export function readKubeletImage(config: string, kubernetes: string): string {
  return readComponentImages(config).kubelet ?? `ghcr.io/siderolabs/kubelet:${kubernetes}`;
}

/** Undefined: the configuration names none. */
export function readInstallerImage(config: string): string | undefined {
  return readImages(config, { installer: INSTALLER_PATH })["installer"];
}

function readImages(config: string, paths: ImagePaths): Images {
  const documents = splitDocuments(config);
  return Object.fromEntries(
    Object.entries(paths).flatMap(([name, path]) => {
      const { document, field } = locateImage(documents, path);
      const image = getAt(document, field);
      return typeof image === "string" ? [[name, image]] : [];
    }),
  );
}

/** The same machine configuration with these images. */
export function withComponentImages(config: string, images: ComponentImages): Secret {
  return withImages(config, IMAGE_PATHS, images);
}

/** The same machine configuration with this image to install Talos from. */
export function withInstallerImage(config: string, image: string): Secret {
  return withImages(config, { installer: INSTALLER_PATH }, { installer: image });
}

function withImages(config: string, paths: ImagePaths, images: Images): Secret {
  let documents = splitDocuments(config);
  for (const [name, path] of Object.entries(paths)) {
    if (images[name] === undefined) continue;
    const { document, field } = locateImage(documents, path);
    documents = documents.map((one) => (one === document ? setAt(one, field, images[name]) : one));
  }
  return joinDocuments(documents);
}

/**
 * The wanted configuration with the versions of Kubernetes that a node has now: only `castle upgrade` changes them, in
 * the order that Kubernetes needs.
 */
export function keepComponentVersions(wanted: Secret, active: string): Secret {
  const next = readImages(wanted.reveal(), IMAGE_PATHS);
  const kept = Object.fromEntries(
    Object.entries(readComponentImages(active)).filter(([name, image]) => {
      const other = next[name];
      return other !== undefined && versionOfImage(other) !== versionOfImage(image);
    }),
  );
  return Object.keys(kept).length === 0 ? wanted : withComponentImages(wanted.reveal(), kept);
}

/** With the leading v; undefined: the image is named by its digest alone. */
export function versionOfImage(image: string): string | undefined {
  return /:(v\d+\.\d+\.\d+(?:-(?:alpha|beta|rc)\.\d+)?)/.exec(image)?.[1];
}
