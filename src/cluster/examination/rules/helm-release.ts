import type { Rule } from "../rule.ts";
import { diagnoseFailure, diagnoseFluxObject } from "../flux-failure.ts";
import { fluxObjects } from "../../../manifests/read/objects/flux-objects.ts";

export const helmRelease: Rule = {
  id: "helm-release",
  title: "A HelmRelease fails to install or upgrade",
  requiredKinds: ["HelmRelease", "HelmChart", "HelmRepository", "OCIRepository"],
  diagnose: (input) => {
    if (input.at === undefined) return [];
    const charts = fluxObjects(input.manifests, "HelmChart").filter(
      ({ verdict }) => verdict.kind === "false",
    );
    return fluxObjects(input.manifests, "HelmRelease").flatMap((release, _, releases) => {
      // A release often says only that its chart is not ready, or even stays Ready with the previous chart.
      const chart = charts.find(({ object }) => object === release.source);
      return chart === undefined || release.suspended
        ? (diagnoseFluxObject(input, release, releases) ?? [])
        : diagnoseFailure(input, release, chart);
    });
  },
};
