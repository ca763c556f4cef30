import { posix } from "node:path";
import { listTrees } from "../../../manifests/platform/app-names.ts";
import { SYNC_NAME } from "../../../manifests/platform/flux-sync.ts";
import { type Castle, OPTIONAL_CONTROLLERS } from "../../../spec/castle.ts";
import { getAt, getList, isMapping } from "../../../spec/config-tree.ts";
import { readYamlDocuments } from "../../../spec/yaml-documents.ts";
import type { Files } from "./kept-controllers.ts";

/** A Flux that the user installs, from a folder in `gitops.apps` or from `bootstrap` in castle.yaml. */
export interface DeclaredFlux {
  /** The path of the file that installs it, or "bootstrap". */
  readonly place: string;
  /** The folder in `gitops.apps` that contains that file. */
  readonly tree?: string | undefined;
  /** True for plain manifests such as gotk-components.yaml, which castle's Kustomization can leave out. */
  readonly isPlain: boolean;
  /** The image of kustomize-controller. */
  readonly image?: string | undefined;
  /** Further controllers that it installs, such as helm-controller. */
  readonly controllers: readonly string[];
  /** The folder that its root Kustomization applies, such as clusters/home. */
  readonly root?: string | undefined;
}

const CONTROLLERS = ["helm-controller", ...OPTIONAL_CONTROLLERS];
const DEFAULT_CONTROLLERS = ["helm-controller", "notification-controller"];
const CHARTS = "flux-instance|flux2";
const INSTALLER = new RegExp(
  String.raw`^[^#\n]*(?:\bkind"?: *"?FluxInstance\b|(?:\bchart"?: *"?|/charts/)(?:${CHARTS})(?![\w-])|/fluxcd/flux-manifests\b)`,
  "m",
);
const REMOTE = /^ *- \S*github\.com\/fluxcd\/flux2\/+(?:manifests\/install|releases\/\S*install\.yaml)/m;

function findImage(text: string, controller: string): string | undefined {
  return new RegExp(String.raw`^[^#\n]*\bimage"?: *"?([^\s"]*/${controller}[:@][^\s",]+)`, "m").exec(
    text,
  )?.[1];
}

/**
 * Returns the user's own installation of Flux, if there is one.
 * @param files the YAML files of the folders in `gitops.apps`
 */
export function findDeclaredFlux(castle: Castle, files: Files): DeclaredFlux | undefined {
  return findInBootstrap(castle) ?? findInTrees(castle, files);
}

function findInBootstrap({ bootstrap = [] }: Castle): DeclaredFlux | undefined {
  const objects = bootstrap.flatMap(({ manifests }) => manifests);
  const charts = bootstrap.flatMap(({ chart }) => chart ?? []);
  const chart = charts.find(({ name }) => CHARTS.split("|").includes(name));
  const instance = chart
    ? { spec: chart.values["instance"] }
    : objects.find(({ kind }) => kind === "FluxInstance");
  const deployed = objects.filter(({ kind }) => kind === "Deployment").map(({ metadata }) => metadata.name);
  if (instance === undefined && !deployed.includes("kustomize-controller")) return undefined;
  return {
    place: "bootstrap",
    isPlain: false,
    controllers: instance ? listControllers(instance) : deployed,
    root: findRoot([instance, ...objects]),
  };
}

function findInTrees({ gitops }: Castle, files: Files): DeclaredFlux | undefined {
  const texts = [...files];
  const installer = texts.find(
    ([, text]) => INSTALLER.test(text) && !text.includes("CustomResourceDefinition"),
  );
  const plain = texts.find(
    ([, text]) => findImage(text, "kustomize-controller") !== undefined || REMOTE.test(text),
  );
  const [place, text = ""] = installer ?? plain ?? [];
  if (place === undefined || gitops === undefined) return undefined;
  const objects = texts.flatMap(([, one]) => {
    const isSmall = !one.includes("CustomResourceDefinition");
    const read = isSmall && /flux/i.test(one) ? readYamlDocuments(one, "kubernetes") : { documents: [] };
    return "documents" in read ? read.documents.map(({ value }) => value) : [];
  });
  const instance = objects
    .map((one) =>
      getAt(one, "kind") === "FluxInstance" ? one : { spec: getAt(one, "spec.values.instance") },
    )
    .find((one) => isMapping(getAt(one, "spec.distribution") ?? getAt(one, "spec.sync")));
  const image = findImage(text, "kustomize-controller");
  return {
    place,
    tree: listTrees(gitops).find((tree) => place.startsWith(`${tree}/`)),
    isPlain: installer === undefined,
    image,
    controllers: image ? CONTROLLERS.filter((name) => findImage(text, name)) : listControllers(instance),
    root: findRoot([instance, ...objects]),
  };
}

function listControllers(instance: unknown): readonly string[] {
  const listed = getList(instance, "spec.components");
  return listed.length === 0 ? DEFAULT_CONTROLLERS : listed.map(String);
}

/** Returns the sync path of the FluxInstance, which comes first, or else the path of the root Kustomization. */
function findRoot([instance, ...objects]: readonly unknown[]): string | undefined {
  const root = objects.find(
    (one) => getAt(one, "kind") === "Kustomization" && getAt(one, "metadata.name") === SYNC_NAME,
  );
  const path = getAt(instance, "spec.sync.path") ?? getAt(root, "spec.path");
  return typeof path === "string" ? normalizeFolder(path) : undefined;
}

/** Writes a path as in `gitops.apps`: "./clusters/home/" becomes "clusters/home", and "./" becomes ".". */
export function normalizeFolder(path: string): string {
  return posix.join(".", path, ".").replace(/\/$/, "");
}
