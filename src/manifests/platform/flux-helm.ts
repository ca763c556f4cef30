import type { Descriptor } from "./component.ts";
import { slimDefinition } from "./definition.ts";
import { bindClusterAdmin, renderAccess } from "./flux-access.ts";
import { fluxController } from "./flux-controller.ts";
import { renderEventArgs, renderFeatureGates } from "./flux-extras.ts";
import { renderControllers } from "./flux-kept.ts";
import { FLUX_MANIFESTS, describeImage } from "./flux.ts";

export const FLUX_HELM = "castle-helm";
const HELM = "helm-controller";

const IMAGES = {
  helmController: describeImage({
    name: HELM,
    version: "v1.6.4",
    purpose: "Flux: installs Helm charts",
    seconds: 45,
  }),
};

/**
 * helm-controller is not part of flux-system: the bootstrap does not need it, and the overrides of flux-system may
 * already contain one.
 */
export const fluxHelm: Descriptor<typeof IMAGES> = {
  isEnabled: () => true,
  dependsOn: [],
  images: IMAGES,
  render: ({ castle, sources, images, context }) => {
    const objects = [
      ...sources
        .definitions("helm.toolkit.fluxcd.io", FLUX_MANIFESTS)
        .map((one) => slimDefinition(one, FLUX_HELM, HELM)),
      ...renderAccess(sources, FLUX_HELM, HELM),
      bindClusterAdmin("flux-helm-reconciler", FLUX_HELM, HELM),
      ...fluxController({
        component: FLUX_HELM,
        name: HELM,
        image: images.helmController,
        args: [
          // A release that does not become healthy holds a worker until its timeout.
          "--concurrent=24",
          "--requeue-dependency=5s",
          // Upgrades a release as soon as a ConfigMap or Secret with its values changes.
          "--watch-configs-label-selector=owner!=helm",
          // Without DefaultToRetryOnFailure, which would ignore the rollbacks that a HelmRelease asks for.
          renderFeatureGates(castle, ["CancelHealthCheckOnNewRevision=true"]),
          ...renderEventArgs({ castle, context }),
        ],
        // Each worker holds a whole chart, and a rebuild installs all of them at once.
        memoryLimit: "2Gi",
        artifacts: false,
      }),
    ];
    return renderControllers({ [HELM]: objects }, context);
  },
};
