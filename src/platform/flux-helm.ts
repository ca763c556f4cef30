import type { Descriptor } from "./component.ts";
import { slimDefinition } from "./definition.ts";
import { bindClusterAdmin, renderAccess } from "./flux-access.ts";
import { fluxController } from "./flux-controller.ts";
import { describeImage } from "./flux.ts";

const NAME = "castle-helm";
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
  render: ({ sources, images }) => {
    const objects = [
      ...sources.definitions("helm.toolkit.fluxcd.io").map((one) => slimDefinition(one, NAME, HELM)),
      ...renderAccess(sources, NAME, HELM),
      bindClusterAdmin("flux-helm-reconciler", NAME, HELM),
      ...fluxController({
        component: NAME,
        name: HELM,
        image: images.helmController,
        args: [
          // A release that does not become healthy holds a worker until its timeout.
          "--concurrent=24",
          "--requeue-dependency=5s",
          // Upgrades a release as soon as a ConfigMap or Secret with its values changes.
          "--watch-configs-label-selector=owner!=helm",
          // Without DefaultToRetryOnFailure, which would ignore the rollbacks that a HelmRelease asks for.
          "--feature-gates=CancelHealthCheckOnNewRevision=true",
        ],
        artifacts: false,
      }),
    ];
    return { files: { [`${HELM}.yaml`]: objects } };
  },
};
