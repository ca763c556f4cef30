import { posix } from "node:path";
import { listTrees } from "../../../manifests/platform/app-names.ts";
import { SYNC_NAME } from "../../../manifests/platform/flux-sync.ts";
import { type Castle, OPTIONAL_CONTROLLERS } from "../../../spec/castle.ts";
import { getAt, getList, isMapping } from "../../../spec/config-tree.ts";
import { readYamlDocuments } from "../../../spec/yaml-documents.ts";
import type { Files } from "./kept-controllers.ts";

/** An installation of Flux in the user's trees or in `bootstrap`. */
export interface DeclaredFlux {
  /** A file of the repository, or the key of castle.yaml. */
  readonly place: string;
  /** The entry of `gitops.apps` that has it. */
  readonly tree?: string | undefined;
  /** Whether it is plain manifests, which a Kustomization can leave out, unlike what an operator or Helm creates. */
  readonly isPlain: boolean;
  /** Of kustomize-controller. */
  readonly image?: string | undefined;
  /** Those besides the source and kustomize controllers. */
  readonly controllers: readonly string[];
  /** The folder that it makes Flux apply. */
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

/** @param files the YAML files of the trees in `gitops.apps` */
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

/** @param objects the FluxInstance first */
function findRoot([instance, ...objects]: readonly unknown[]): string | undefined {
  const root = objects.find(
    (one) => getAt(one, "kind") === "Kustomization" && getAt(one, "metadata.name") === SYNC_NAME,
  );
  const path = getAt(instance, "spec.sync.path") ?? getAt(root, "spec.path");
  return typeof path === "string" ? normalizeFolder(path) : undefined;
}

/** A Kustomization's path in the form of `gitops.apps`; "." is the whole repository. */
export function normalizeFolder(path: string): string {
  return posix.join(".", path, ".").replace(/\/$/, "");
}
