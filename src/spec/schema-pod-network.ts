import { z } from "zod";
import { labelPattern, list, section, text } from "./schema-parts.ts";

const mappingOrFile = (expected: string) =>
  z.union([z.record(z.string(), z.unknown()), text(/^@./, expected)], { error: expected });
const values = mappingOrFile('a mapping of Helm values, or a file in quotes, such as "@values.yaml"');
const name = text(labelPattern, "lower-case letters, digits and dashes");

const chart = section({
  name: name.describe("The chart's name."),
  repository: text(
    /^(?:https?|oci):\/\/[^\s/@]+(?:\/[^\s?#]*)?$/,
    "an https:// or oci:// address without a password",
  )
    .describe("A Helm repository, or the oci:// folder that contains the chart.")
    .optional(),
  version: text(/^v?\d+\.\d+\.\d+(?:[-+][\w.+-]+)?$/, "a full version, such as 1.20.5")
    .describe("The chart's version. Required with `repository`.")
    .optional(),
  path: text(/\S/, "the folder or the .tgz file of a chart")
    .describe("A chart's folder or .tgz file, relative to castle.yaml, instead of `repository`.")
    .optional(),
  release: name.describe("The release's name. Default: the chart's name.").optional(),
  namespace: name.describe("The release's namespace. Default: kube-system.").optional(),
  values: values.describe('Helm values, or "@FILE".').optional(),
});

/** The keys of `network` for the pod network. */
export const podNetworkKeys = {
  cni: z
    .enum(["flannel", "cilium", "none"], { error: "flannel, cilium or none" })
    .describe(
      "The pod network: flannel, cilium (without kube-proxy), or none to install your own. It cannot be changed in a running cluster. Default: flannel, or none if a patch turns flannel off.",
    ),
  cilium: section({
    values: values.describe('Helm values on top of those that Talos needs, or "@FILE".').optional(),
  }).describe("Settings for `cni: cilium`."),
  bootstrap: section({
    manifests: list(
      mappingOrFile('a Kubernetes object, or a file in quotes, such as "@cni.yaml"'),
      "a list of files or Kubernetes objects",
    )
      .describe('Kubernetes objects, or "@FILE". With `cni: cilium`, they are applied before its chart.')
      .optional(),
    chart: chart.describe("A Helm chart; needs `cni: none`.").optional(),
  }).describe("Your own pod network, which castle installs before it waits for the nodes."),
};
