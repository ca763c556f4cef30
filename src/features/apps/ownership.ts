import { CastleError } from "../../support/errors/castle-error.ts";
import { type Deployer, isDeployedBy } from "../../clients/flux/model.ts";
import { ConfigMaps, Namespaces, Secrets } from "../../clients/kubernetes/model/core.ts";
import type { Metadata } from "../../clients/kubernetes/model/meta.ts";
import { Services } from "../../clients/kubernetes/model/network.ts";
import { Pods } from "../../clients/kubernetes/model/pod.ts";
import { find, listMetadata } from "../../clients/kubernetes/model/read.ts";
import { PersistentVolumeClaims } from "../../clients/kubernetes/model/storage.ts";
import { objectName } from "../../clients/kubernetes/object.ts";
import { appKustomization, RESERVED_FOLDERS } from "../../manifests/platform/app-names.ts";
import { FLUX_NAMESPACE } from "../../manifests/platform/flux-controller.ts";
import { siteNamespace } from "../../manifests/platform/site-names.ts";
import { listRoutes } from "../../cluster/platform/apps/addresses.ts";
import type { ClusterObjects } from "../../cluster/platform/apps/cluster-objects.ts";
import { describeApps } from "../../cluster/platform/apps/list-apps.ts";
import { REMOVAL_ANNOTATION, APP_ANNOTATION } from "../../formats/kubernetes-keys.ts";
import type { AppRun } from "./app-run.ts";

export interface OwnedObjects {
  readonly deployers: readonly Deployer[];
  readonly isOwn: (options: { readonly metadata: Metadata }) => boolean;
}

/** A folder's Kustomization with the Flux objects below it, and a test for what they deploy. */
export function findOwned(
  { kustomizations, releases }: ClusterObjects,
  name: string,
  includes: (child: Deployer) => boolean = () => true,
): OwnedObjects {
  const deployers = new Set<Deployer>(
    kustomizations.filter(({ metadata }) => metadata.annotations[APP_ANNOTATION] === name),
  );
  for (const parent of deployers) {
    for (const one of [...kustomizations, ...releases])
      if (isDeployedBy(one.metadata, parent) && includes(one)) deployers.add(one);
  }
  const all = [...deployers];
  return {
    deployers: all,
    isOwn: ({ metadata }: { readonly metadata: Metadata }) => all.some((one) => isDeployedBy(metadata, one)),
  };
}

/** @throws CastleError command/usage */
export function assertValidName(name: string): void {
  const isReserved = RESERVED_FOLDERS.includes(name);
  if (!isReserved && /^[a-z](?:[-a-z\d]{0,48}[a-z\d])?$/.test(name)) return;
  throw new CastleError("command/usage", {
    message: `${JSON.stringify(name.slice(0, 80))} ${isReserved ? "is a reserved name" : "is not a valid name for an application"}`,
    hint: "choose a name of at most 50 lower-case letters, digits and hyphens that starts with a letter",
  });
}

type Run = Pick<AppRun, "castle" | "name" | "folder" | "signal"> & {
  readonly api: Pick<AppRun["api"], "call">;
};

function takenError(message: string, hint = "choose another name"): CastleError {
  return new CastleError("app/taken", { message, hint });
}

/** @throws CastleError app/taken */
export async function assertNameFree(run: Run, objects: ClusterObjects): Promise<void> {
  const { api, castle, name, folder, signal } = run;
  if (castle.sites?.some((site) => [site.name, siteNamespace(site.name)].includes(name))) {
    throw takenError(`The name ${name} belongs to a site in castle.yaml`);
  }
  const namespace = await find(api, Namespaces, { name, signal });
  if (
    (namespace?.metadata.annotations[REMOVAL_ANNOTATION] ?? namespace?.metadata.deletionTimestamp) !==
    undefined
  ) {
    throw takenError(
      `The namespace ${name} is being removed`,
      `wait, or finish the removal with: castle app remove ${name}`,
    );
  }
  if (namespace !== undefined && findOwned(objects, name).isOwn(namespace)) return;
  const other = describeApps(objects, castle)
    .flatMap((app) => (app.folder === folder ? [] : app.objects))
    .find(
      (one) => one.name === name || (one.namespace === FLUX_NAMESPACE && one.name === appKustomization(name)),
    );
  if (other !== undefined)
    throw takenError(`Flux already runs the ${other.kind} ${other.namespace}/${other.name}`);
  if (namespace !== undefined && !(await holdsOnlyCertificates(run, namespace.metadata))) {
    throw takenError(
      `The namespace ${name} already exists, and removing the application would delete everything in it`,
    );
  }
}

/** A rebuild creates the namespace of each saved certificate, even if its application has been removed. */
async function holdsOnlyCertificates({ api, signal }: Run, { name, labels }: Metadata): Promise<boolean> {
  if (name === "default" || Object.keys(labels).length > 1) return false;
  const lists = await Promise.all(
    [Secrets, ConfigMaps, Services, Pods, PersistentVolumeClaims].map((kind) =>
      listMetadata(api, kind, { namespace: name, signal }),
    ),
  );
  const found = lists.flat().filter(({ metadata }) => metadata.name !== "kube-root-ca.crt");
  return (
    found.length > 0 &&
    found.every(({ metadata }) => metadata.labels["app.kubernetes.io/component"] === "certificate")
  );
}

/** @throws CastleError app/taken */
export function assertHostFree({ castle, name }: Run, objects: ClusterObjects, host: string): void {
  const { isOwn } = findOwned(objects, name);
  const site = castle.sites?.find((one) => one.host === host);
  const route = listRoutes(objects, castle).find((one) => one.host === host && !isOwn(one));
  const owner = site === undefined ? route && objectName({ apiVersion: "", ...route }) : `site ${site.name}`;
  if (owner !== undefined)
    throw takenError(`The ${owner} already serves ${host}`, "choose another host with --host");
}
