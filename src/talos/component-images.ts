import { parseAllDocuments } from "yaml";
import { Secret } from "../support/secret.ts";

/** Where a machine configuration names the image of each component of Kubernetes. */
const IMAGE_PATHS = {
  "kube-apiserver": ["cluster", "apiServer", "image"],
  "kube-controller-manager": ["cluster", "controllerManager", "image"],
  "kube-scheduler": ["cluster", "scheduler", "image"],
  "kube-proxy": ["cluster", "proxy", "image"],
  kubelet: ["machine", "kubelet", "image"],
} as const;

const INSTALLER_PATH = ["machine", "install", "image"];

export type ImageName = keyof typeof IMAGE_PATHS;

/** By component; what the configuration does not name is left out. */
export type ComponentImages = Readonly<Partial<Record<ImageName, string>>>;

export function readComponentImages(config: string): ComponentImages {
  return readImages(config, IMAGE_PATHS);
}

/** Undefined: the configuration names none. */
export function readInstallerImage(config: string): string | undefined {
  return readImages(config, { installer: INSTALLER_PATH })["installer"];
}

function readImages(
  config: string,
  paths: Readonly<Record<string, readonly string[]>>,
): Readonly<Record<string, string>> {
  const documents = parseAllDocuments(config);
  return Object.fromEntries(
    Object.entries(paths).flatMap(([name, path]) => {
      const image = documents
        .map((document) => document.getIn(path))
        .find((found) => typeof found === "string");
      return image === undefined ? [] : [[name, image]];
    }),
  );
}

/** The same machine configuration with these images. */
export function withComponentImages(config: string, images: ComponentImages): Secret {
  const changes = Object.entries(IMAGE_PATHS).flatMap(([name, path]) => {
    const image = Object.entries(images).find(([other]) => other === name)?.[1];
    return image === undefined ? [] : [{ path, image }];
  });
  return withImages(config, changes);
}

/** The same machine configuration with this image to install Talos from. */
export function withInstallerImage(config: string, image: string): Secret {
  return withImages(config, [{ path: INSTALLER_PATH, image }]);
}

function withImages(
  config: string,
  changes: readonly { readonly path: readonly string[]; readonly image: string }[],
): Secret {
  const documents = parseAllDocuments(config).map((document) => {
    // The machine's own document is the one without a kind.
    if (document.get("kind") === undefined)
      for (const { path, image } of changes) document.setIn(path, image);
    // JSON is YAML, and leaves no text that could be taken for a number.
    return JSON.stringify(document.toJS());
  });
  return new Secret(documents.join("\n---\n"));
}

/**
 * The wanted configuration with the versions of Kubernetes that a node has now: only `castle upgrade` changes them, in
 * the order that Kubernetes needs.
 */
export function keepComponentVersions(wanted: Secret, active: string): Secret {
  const [next, now] = [readComponentImages(wanted.reveal()), readComponentImages(active)];
  const kept = Object.fromEntries(
    Object.entries(now).filter(([name, image]) => {
      const other = Object.entries(next).find(([key]) => key === name)?.[1];
      return other !== undefined && versionOfImage(other) !== versionOfImage(image);
    }),
  );
  return Object.keys(kept).length === 0 ? wanted : withComponentImages(wanted.reveal(), kept);
}

/** With the leading v; undefined: the image is named by its digest alone. */
export function versionOfImage(image: string): string | undefined {
  return /:(v\d+\.\d+\.\d+(?:-(?:alpha|beta|rc)\.\d+)?)/.exec(image)?.[1];
}
