import { z } from "zod";
import type { BootstrapChart, BootstrapManifest, Castle, HelmValues } from "./castle.ts";
import { isMapping } from "./config-tree.ts";
import type { Draft } from "./draft.ts";
import { formatPath, type Path } from "./fault.ts";
import { readReferencedDocuments } from "./references.ts";
import type { Spec } from "./schema.ts";

const CILIUM = ["network", "cilium"];
const BOOTSTRAP = ["network", "bootstrap"];
const CHART = [...BOOTSTRAP, "chart"];

/** Adds network.cilium and network.bootstrap to a cluster whose CNI is known. Faults go to the draft. */
export function addPodNetwork(castle: Castle, { network = {} }: Spec, draft: Draft): Castle {
  const { cni, kubeProxy } = castle.network;
  const refuse = (path: Path, wanted: string) => {
    // A patch that cannot be decrypted here may turn flannel off.
    if (!draft.has(path) || draft.hasLockedFiles) return;
    const message = `${formatPath(path)} has no effect with cni: ${cni}`;
    draft.fault(path, { message, hint: `set network.cni to ${wanted}, or remove it`, part: "key" });
  };
  if (cni !== "cilium") refuse(CILIUM, "cilium");
  if (cni !== "none") refuse(cni === "flannel" ? BOOTSTRAP : CHART, "none");
  const cilium = network.cilium && readValues(draft, [...CILIUM, "values"]);
  if (!kubeProxy && String(cilium?.values["kubeProxyReplacement"]) === "false") {
    draft.fault([...CILIUM, "values"], {
      message: "network.cilium.values turns kubeProxyReplacement off, but the cluster has no kube-proxy",
      hint: "remove that value, or install Cilium alongside kube-proxy with cni: none and network.bootstrap.chart",
    });
  }
  const bootstrap = network.bootstrap && {
    manifests: (network.bootstrap.manifests ?? []).flatMap((_, index) =>
      readManifests(draft, [...BOOTSTRAP, "manifests", index]),
    ),
    ...(network.bootstrap.chart && { chart: resolveChart(network.bootstrap.chart, draft) }),
  };
  return {
    ...castle,
    network: { ...castle.network, ...(cilium && { cilium }), ...(bootstrap && { bootstrap }) },
  };
}

type ChartSpec = NonNullable<NonNullable<NonNullable<Spec["network"]>["bootstrap"]>["chart"]>;

function resolveChart(chart: ChartSpec, draft: Draft): BootstrapChart {
  const { name, repository, version, path, release = name, namespace = "kube-system" } = chart;
  const values = readValues(draft, [...CHART, "values"]);
  if ([repository, version].some((value) => (value === undefined) === (path === undefined))) {
    draft.fault(CHART, {
      message: "network.bootstrap.chart needs either repository and version, or path",
      hint: "for example { name: cilium, repository: https://helm.cilium.io, version: 1.20.5 }",
      part: "key",
    });
  }
  return { ...chart, release, namespace, ...values };
}

function readValues(draft: Draft, path: Path): HelmValues {
  const inline = draft.value(path);
  if (isMapping(inline)) return { values: inline, encrypted: false };
  const { documents = [], encrypted = false } = readReferencedDocuments(draft, path) ?? {};
  const [values = {}, ...more] = documents.map(({ value }) => value);
  if (isMapping(values) && more.length === 0 && !manifestShape.safeParse(values).success)
    return { values, encrypted };
  draft.fault(path, {
    message: `${formatPath(path)} refers to a file that is not a single mapping of Helm values`,
    hint: "use a file that you would pass to helm --values; from a HelmRelease, use only spec.values",
  });
  return { values: {}, encrypted };
}

const manifestShape = z.looseObject({
  apiVersion: z.string().refine((version) => !version.startsWith("kustomize.config.k8s.io/")),
  kind: z.string(),
  metadata: z.looseObject({
    name: z.string(),
    namespace: z
      .string()
      .nullish()
      .transform((name) => (name === null || name === "" ? undefined : name)),
  }),
  // The API server would quote a value of another type in its error.
  stringData: z.record(z.string(), z.string()).nullish(),
});
const documentShape = z.union([
  z
    .object({ kind: z.string().endsWith("List"), items: z.array(manifestShape) })
    .transform(({ items }) => items),
  manifestShape,
]);

function readManifests(draft: Draft, path: Path): readonly BootstrapManifest[] {
  const fault = {
    message: `${formatPath(path)} has a document that is not a Kubernetes object`,
    hint: "each needs apiVersion, kind and metadata.name, and stringData takes only text; build a kustomization first",
  };
  const inline = draft.value(path);
  if (isMapping(inline)) {
    const { data } = documentShape.safeParse(inline);
    if (data === undefined) draft.fault(path, fault);
    return [data ?? []].flat();
  }
  const { name = "", documents = [] } = readReferencedDocuments(draft, path) ?? {};
  return documents.flatMap(({ value, place }) => {
    const { data } = documentShape.safeParse(value);
    if (data === undefined) draft.faultIn(name, path, { ...fault, ...place([]) });
    return data ?? [];
  });
}
