import type { Castle } from "../../spec/castle.ts";
import { ownImage } from "../../spec/defaults.ts";
import { apps } from "./apps.ts";
import { certManager, certManagerDefinitions } from "./cert-manager.ts";
import {
  type Component,
  type ComponentName,
  type Descriptor,
  OWN_REGISTRY,
  type PlatformSpec,
} from "./component.ts";
import { cilium } from "./cilium.ts";
import { KEPT_FLUX_FILE } from "./flux-kept.ts";
import { flux } from "./flux.ts";
import { fluxExtras } from "./flux-extras.ts";
import { fluxHelm } from "./flux-helm.ts";
import { isRoot, KEPT_SYNC_NAME, nameRoot, renderFluxSync, SYNC_NAME } from "./flux-sync.ts";
import type { Manifest } from "./manifest.ts";
import { metallb } from "./metallb.ts";
import { metricsServer } from "./metrics-server.ts";
import { monitoring } from "./monitoring/monitoring.ts";
import type { PlatformContext } from "./platform-context.ts";
import { sites } from "./sites.ts";
import type { SourceObjects } from "./sources.ts";
import { traefik, traefikDefinitions } from "./traefik.ts";

/** In the order of installation. */
export const descriptors = {
  "flux-system": flux,
  "castle-helm": fluxHelm,
  "castle-flux-extras": fluxExtras,
  "castle-cilium": cilium,
  metallb,
  "traefik-crds": traefikDefinitions,
  traefik,
  "cert-manager-crds": certManagerDefinitions,
  "cert-manager": certManager,
  sites,
  monitoring,
  "castle-metrics": metricsServer,
  "castle-apps": apps,
} satisfies Record<ComponentName, Descriptor>;

// oxlint-disable-next-line typescript/no-unsafe-type-assertion -- Object.entries widens the keys
export const allComponents = Object.entries(descriptors) as readonly (readonly [ComponentName, Descriptor])[];

/** The components that this spec enables, Flux first. */
export function componentNames(castle: PlatformSpec): readonly ComponentName[] {
  return allComponents.flatMap(([name, descriptor]) => (descriptor.isEnabled(castle) ? [name] : []));
}

/** The same as they are named in the repository and in the cluster. */
export function listComponents(castle: PlatformSpec, isFluxKept: boolean): readonly string[] {
  return componentNames(castle).map((name) => (name === SYNC_NAME ? nameRoot(isFluxKept) : name));
}

const FOR_APPLICATIONS: readonly string[] = ["castle-helm", "castle-apps"];

/**
 * The components of a healthy cluster. A cluster created by an older castle lacks the application components until the
 * next `castle up`.
 */
export function listExpectedComponents(
  castle: PlatformSpec,
  present: ReadonlyMap<string, unknown>,
): readonly string[] {
  if (present.has(KEPT_SYNC_NAME)) return listComponents(castle, true);
  const isOlder = present.has(SYNC_NAME) && !FOR_APPLICATIONS.some((name) => present.has(name));
  return componentNames(castle).filter((name) => !isOlder || !FOR_APPLICATIONS.includes(name));
}

/** The components with their objects; none without gitops. */
export function platformComponents(
  castle: Castle,
  sources: SourceObjects,
  context: PlatformContext,
): readonly Component[] {
  const { gitops } = castle;
  if (gitops === undefined) return [];
  const images = platformImages(castle);
  const components = componentNames(castle).map((name, index, names): Component => {
    if (name === SYNC_NAME && context.keptFlux !== undefined) {
      const extraFiles = { [KEPT_FLUX_FILE]: `${JSON.stringify(context.keptFlux)}\n` };
      return { name: KEPT_SYNC_NAME, dependsOn: [], files: {}, extraFiles };
    }
    const { dependsOn, optionalWorkloads = [] } = descriptors[name];
    return {
      name,
      dependsOn:
        dependsOn === "earlier" ? names.slice(1, index) : dependsOn.filter((other) => names.includes(other)),
      optionalWorkloads,
      ...descriptors[name].render({ castle, sources, images, context }),
    };
  });
  const sync = renderFluxSync(gitops, context.repository, components);
  return components.map((one) => (isRoot(one.name) ? { ...one, files: { ...one.files, ...sync } } : one));
}

/** The Flux that a new cluster runs until the user's own replaces it. A network policy might outlive it. */
export function renderInterimFlux(
  castle: Castle,
  sources: SourceObjects,
  context: PlatformContext,
): readonly Manifest[] {
  const { files } = flux.render({ castle, sources, images: platformImages(castle), context });
  return Object.values(files)
    .flat()
    .filter(({ kind }) => kind !== "NetworkPolicy");
}

type ImageName<Of> = Of extends Descriptor<infer Images> ? keyof Images : never;
type PlatformImages = Readonly<Record<ImageName<(typeof descriptors)[ComponentName]>, string>>;

/** The images of all components, with their tags. */
export function platformImages({ registry }: Pick<Castle, "registry">): PlatformImages {
  const references = allComponents
    .flatMap(([, { images }]) => Object.entries(images))
    .map(([name, { repository, tag }]) => [
      name,
      repository.startsWith(OWN_REGISTRY)
        ? ownImage(registry, repository.slice(OWN_REGISTRY.length), tag)
        : `${repository}:${tag}`,
    ]);
  // oxlint-disable-next-line typescript/no-unsafe-type-assertion -- Object.fromEntries widens the keys
  return Object.fromEntries(references) as PlatformImages;
}
