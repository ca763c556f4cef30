import { APPS } from "../../../manifests/platform/app-names.ts";
import type { FindingBody, DoctorInput } from "../rule.ts";
import { isTrue, selectString, selectStrings } from "../../../manifests/read/objects/fields.ts";
import { isSuspended } from "../../../manifests/read/objects/flux-objects.ts";
import { type Manifest, objectName } from "../../../manifests/read/objects/manifest.ts";
import { openCommand } from "../../../manifests/read/remedy.ts";

/** The objects that the files define for one cluster. */
export interface Inventory {
  readonly input: DoctorInput;
  readonly objects: readonly Manifest[];
  /**
   * - `cluster`: the files include the Flux entry point, so they define everything that Flux applies.
   * - `repository`: a whole GitOps repository, whose entry point is configured elsewhere.
   * - `partial`: a subfolder, plain manifests or unused apps. An object that is not in them may well exist.
   */
  readonly coverage: "cluster" | "repository" | "partial";
}

/** Runs a rule only on files. In a running cluster, the controllers report broken references. */
export function checkFiles(
  rule: (inventory: Inventory) => readonly FindingBody[],
): (input: DoctorInput) => readonly FindingBody[] {
  return (input: DoctorInput): readonly FindingBody[] => {
    if (input.at !== undefined) return [];
    const { manifests, roots = [] } = input;
    const unapplied = roots.filter((root) => !manifests.some(({ origin }) => origin === root.origin));
    const found = rule({ input, objects: [...manifests, ...unapplied], coverage: assessCoverage(input) });
    return [...new Map(found.map((one) => [`${one.object} ${one.message}`, one])).values()];
  };
}

function assessCoverage({
  manifests,
  roots = [],
  repository,
  isLeftOver,
}: DoctorInput): Inventory["coverage"] {
  if (isLeftOver === true) return "partial";
  const appliesItself = manifests.some((one) => isKustomization(one) && one.appliedBy?.origin === one.origin);
  if (appliesItself || roots.some(({ kind }) => kind === "FluxInstance")) return "cluster";
  return repository?.isWhole === true && roots.length > 0 ? "repository" : "partial";
}

export function isKustomization({ kind, apiVersion }: Manifest): boolean {
  return kind === "Kustomization" && apiVersion.startsWith("kustomize.toolkit.fluxcd.io/");
}

/** The Flux object that applies a manifest, unless it is suspended or a parent outside the files may patch it. */
export function findFluxApp({ coverage }: Inventory, { appliedBy: app }: Manifest): Manifest | undefined {
  if (app === undefined || coverage === "partial" || isSuspended(app)) return undefined;
  return isKustomization(app) || app.kind === "FluxInstance" || app.name === APPS ? app : undefined;
}

/** Undefined if the object leaves the choice to the tool that applies it. */
export function readNamespace({ body }: Manifest): string | undefined {
  return selectString(body, "metadata.namespace");
}

export interface FindingLocation {
  readonly object: string;
  readonly evidence: readonly string[];
  readonly command: string;
}

/** The fields of a finding that point to an object in a file. */
export function locate(manifest: Manifest, detail: string, more: readonly string[] = []): FindingLocation {
  return {
    object: objectName(manifest),
    evidence: [`${manifest.origin}: ${detail}`, ...more],
    command: openCommand(manifest.origin),
  };
}

/** Namespaces that Helm or Argo CD creates on demand. */
export function listImplicitNamespaces({ body, namespace, appliedBy }: Manifest): readonly string[] {
  if (isTrue(body, "spec.install.createNamespace") || isTrue(body, "spec.createNamespace"))
    return selectStrings(body, "spec.targetNamespace");
  return [
    ...(createsDestination(body) ? selectStrings(body, "spec.destination.namespace") : []),
    ...(createsDestination(appliedBy?.body) ? [namespace] : []),
  ];
}

function createsDestination(app: unknown): boolean {
  return ["spec", "spec.template.spec"].some((spec) =>
    selectStrings(app, `${spec}.syncPolicy.syncOptions`).includes("CreateNamespace=true"),
  );
}
