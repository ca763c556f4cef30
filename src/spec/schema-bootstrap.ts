import { z } from "zod";
import { labelPattern, list, listUpTo, section, sectionRequiring, text } from "./schema-parts.ts";

const mappingOrFile = (expected: string) =>
  z.union([z.record(z.string(), z.unknown()), text(/^@./, expected)], { error: expected });
export const helmValues = mappingOrFile(
  'a mapping of Helm values, or a file in quotes, such as "@values.yaml"',
);
const name = text(labelPattern, "lower-case letters, digits and dashes");

export const chartSection = sectionRequiring(["name"], {
  name: name.describe("The chart's name."),
  repository: text(
    /^(?:https?|oci):\/\/[^\s/@]+(?:\/[^\s?#]*)?$/,
    "an https:// or oci:// address without a password",
  ).describe("A Helm repository, or the oci:// folder that contains the chart."),
  version: text(/^v?\d+\.\d+\.\d+(?:[-+][\w.+-]+)?$/, "a full version, such as 1.20.5").describe(
    "The chart's version. Required with `repository`.",
  ),
  path: text(/\S/, "the folder or the .tgz file of a chart").describe(
    "A chart's folder or .tgz file, relative to castle.yaml, instead of `repository`.",
  ),
  release: name.describe("The release's name. Default: the chart's name."),
  namespace: name.describe(
    "The release's namespace. Default: kube-system for a pod network, and otherwise the release's name.",
  ),
  values: helmValues.describe('Helm values, or "@FILE".'),
});

export const manifestList = list(
  mappingOrFile('a Kubernetes object, or a file in quotes, such as "@operator.yaml"'),
  "a list of files or Kubernetes objects",
);

const texts = z.record(z.string(), z.string({ error: "text in quotes" }), { error: "a mapping of texts" });

const secret = section({
  name: text(
    /^[a-z0-9](?:[-.a-z0-9]{0,251}[a-z0-9])?$/,
    "lower-case letters, digits, dashes and dots",
  ).describe("The Secret's name."),
  namespace: name.describe("The Secret's namespace."),
  type: text(/^\S+$/, "a type such as kubernetes.io/basic-auth")
    .describe("The Secret's type. Default: Opaque.")
    .optional(),
  labels: texts.describe("The Secret's labels.").optional(),
  stringData: texts.describe(`The entries: text with "\${NAME}" or "\${secret:NAME}", or "@FILE".`),
});

export const bootstrapList = listUpTo(
  100,
  section({
    chart: chartSection.describe("A Helm chart."),
    manifests: manifestList.describe('Kubernetes objects, or "@FILE".'),
    secret: secret.describe("A Secret, such as the credentials for a repository."),
  }).partial(),
  "charts, manifests and Secrets",
);
