import { type Castle, OPTIONAL_CONTROLLERS } from "../../spec/castle.ts";
import { findPatchedDomain } from "../../spec/patch-facts.ts";
import { z } from "zod";
import type { Descriptor, PlatformSpec, RenderInput } from "./component.ts";
import { slimDefinition } from "./definition.ts";
import { grantRole } from "./flux-access.ts";
import { FLUX_NAMESPACE } from "./flux-controller.ts";
import { renderControllers } from "./flux-kept.ts";
import { COMPONENT_LABEL, labels } from "./labels.ts";
import type { Manifest } from "./manifest.ts";
import { deadNodeTolerations } from "./pod.ts";
import { relabel } from "./upstream.ts";

export const FLUX_EXTRAS = "castle-flux-extras";

const NOTIFICATION = "notification-controller";
const EVENTS_FLAG = "--events-addr=";
const ADDRESS_FLAG = "--storage-adv-addr=";

const PART = "flux-install";
const VERSION = "2.9.4";
const RELEASE = `https://github.com/fluxcd/flux2/releases/download/v${VERSION}`;

/** The controllers of `gitops.components`, from the manifests of a Flux release, which also name their images. */
export const fluxExtras: Descriptor = {
  isEnabled: (castle) => listExtraControllers(castle).length > 0,
  dependsOn: [],
  images: {},
  releaseManifests: {
    name: PART,
    version: `v${VERSION}`,
    purpose: "The optional Flux controllers, for rendering",
    url: `${RELEASE}/install.yaml`,
    checksums: `${RELEASE}/flux_${VERSION}_checksums.txt`,
  },
  render: (input) => {
    const controllers = listExtraControllers(input.castle).map(
      (name) => [name, selectObjects(name, input)] as const,
    );
    return renderControllers(Object.fromEntries(controllers), input.context);
  },
};

export function listExtraControllers({ gitops }: PlatformSpec): readonly string[] {
  const wanted = new Set(gitops?.components);
  // Image automation reads the reflector's ImagePolicies.
  if (wanted.has("image-automation-controller")) wanted.add("image-reflector-controller");
  return OPTIONAL_CONTROLLERS.filter((name) => wanted.has(name));
}

/** The feature gates of kustomize-controller or helm-controller. source-watcher's output needs one more. */
export function renderFeatureGates(castle: Castle, gates: readonly string[]): string {
  const hasWatcher = listExtraControllers(castle).includes("source-watcher");
  return `--feature-gates=${[...gates, ...(hasWatcher ? ["ExternalArtifact=true"] : [])].join(",")}`;
}

/** Sends a controller's events to notification-controller. Without one, the retries of each event would stall it. */
export function renderEventArgs({ castle, context }: Pick<RenderInput, "castle" | "context">): string[] {
  if (!listExtraControllers(castle).includes(NOTIFICATION)) return [];
  const namespace = context.keptControllers?.[NOTIFICATION]?.split("/")[0] ?? FLUX_NAMESPACE;
  return [`${EVENTS_FLAG}http://${nameService(castle, NOTIFICATION, namespace)}/`];
}

/** The search list of a pod supplies a patched domain, which thus stays out of Git. */
export function nameService(castle: Castle, name: string, namespace: string): string {
  return `${name}.${namespace}.svc${findPatchedDomain(castle) === undefined ? ".cluster.local." : ""}`;
}

function selectObjects(name: string, input: RenderInput): Manifest[] {
  const { sources } = input;
  const select = (kind: string) =>
    sources.all(PART, kind).filter(({ metadata }) => metadata.labels?.[COMPONENT_LABEL] === name);
  return [
    ...select("CustomResourceDefinition").map((one) => slimDefinition(one, FLUX_EXTRAS, name)),
    ...select("ServiceAccount"),
    ...grantRole(sources.one(PART, "ClusterRole", "crd-controller"), name),
    ...select("Service"),
    ...(name === NOTIFICATION ? [sources.one(PART, "NetworkPolicy", "allow-webhooks")] : []),
    adaptDeployment(sources.one(PART, "Deployment", name), input),
  ].map((object) => relabel(object, FLUX_EXTRAS, name));
}

const specShape = z.looseObject({
  template: z.object({
    metadata: z.looseObject({ labels: z.record(z.string(), z.string()) }),
    spec: z.looseObject({ containers: z.array(z.looseObject({ args: z.array(z.string()) })) }),
  }),
});

function adaptDeployment(upstream: Manifest, input: RenderInput): Manifest {
  const spec = specShape.parse(upstream["spec"]);
  const { metadata, spec: pod } = spec.template;
  Object.assign(metadata.labels, labels(FLUX_EXTRAS, upstream.metadata.name));
  pod["tolerations"] = deadNodeTolerations;
  for (const container of pod.containers)
    container.args = container.args.flatMap((arg) => {
      if (arg.startsWith(EVENTS_FLAG)) return renderEventArgs(input);
      return arg.startsWith(ADDRESS_FLAG)
        ? `${ADDRESS_FLAG}${nameService(input.castle, upstream.metadata.name, FLUX_NAMESPACE)}`
        : arg;
    });
  return { ...upstream, spec };
}
