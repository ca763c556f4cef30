import { z } from "zod";
import { chartSection, helmValues, manifestList } from "./schema-bootstrap.ts";
import { section } from "./schema-parts.ts";

/** The keys of `network` for the pod network. */
export const podNetworkKeys = {
  cni: z
    .enum(["flannel", "cilium", "none"], { error: "flannel, cilium or none" })
    .describe(
      "The pod network: flannel, cilium (without kube-proxy), or none to install your own. It cannot be changed in a running cluster. Default: flannel, or none if a patch turns flannel off.",
    ),
  cilium: section({
    values: helmValues.describe('Helm values on top of those that Talos needs, or "@FILE".').optional(),
  }).describe("Settings for `cni: cilium`."),
  bootstrap: section({
    manifests: manifestList
      .describe('Kubernetes objects, or "@FILE". With `cni: cilium`, they are applied before its chart.')
      .optional(),
    chart: chartSection.describe("A Helm chart; not with `cni: cilium`.").optional(),
  }).describe(
    "Your own pod network, which castle installs before it waits for the nodes. With flannel, it counts as the first entry of `bootstrap`.",
  ),
};
