import { z } from "zod";
import type { Bootstrap, BootstrapChart, BootstrapManifest, Castle, HelmValues } from "./castle.ts";
import { isMapping } from "./config-tree.ts";
import type { Draft } from "./draft.ts";
import { formatPath, type Path } from "./problem.ts";
import { readReference, readReferencedDocuments } from "./references.ts";
import type { Spec } from "./schema.ts";
import { fillValues, isInScript } from "./values.ts";

type EntrySpec = NonNullable<Spec["bootstrap"]>[number];
/** A pod network has other defaults, and leaves ${NAME} to its own scripts. */
type Purpose = "network" | "list";

/** Adds the list `bootstrap` to a cluster whose CNI is known. Faults go to the draft. */
export function addBootstrap(castle: Castle, spec: Spec, draft: Draft): Castle {
  const first = castle.network.cni === "flannel" ? spec.network?.bootstrap : undefined;
  const listed = (spec.bootstrap ?? []).map((entry, index) => {
    const path = ["bootstrap", index];
    if (Object.keys(entry).length !== 1) {
      const hint = "the order matters, so begin each with its own dash";
      draft.problem(path, {
        message: `${formatPath(path)} needs exactly one of chart, manifests and secret`,
        hint,
      });
    }
    return readEntry(draft, path, entry, "list");
  });
  const bootstrap = [
    ...(first ? [readEntry(draft, ["network", "bootstrap"], first, "list")] : []),
    ...listed,
  ];
  const twice = bootstrap
    .flatMap(({ chart }) => (chart ? `release ${chart.namespace}/${chart.release}` : []))
    .find((name, index, all) => all.indexOf(name) < index);
  if (twice !== undefined)
    draft.problem(["bootstrap"], {
      message: `bootstrap has the ${twice} twice`,
      hint: "set another release name",
      part: "key",
    });
  return bootstrap.length === 0 ? castle : { ...castle, bootstrap };
}

export function readEntry(
  draft: Draft,
  path: Path,
  { manifests = [], chart, secret }: EntrySpec,
  purpose: Purpose,
): Bootstrap {
  return {
    manifests: [
      ...manifests.flatMap((_, index) => readManifests(draft, [...path, "manifests", index], purpose)),
      ...(secret ? [readSecret(draft, [...path, "secret"], secret)] : []),
    ],
    ...(chart && { chart: resolveChart(draft, [...path, "chart"], chart, purpose) }),
  };
}

function resolveChart(
  draft: Draft,
  at: Path,
  chart: NonNullable<EntrySpec["chart"]>,
  purpose: Purpose,
): BootstrapChart {
  const { name, repository, version, path, release = name } = chart;
  const { namespace = purpose === "network" ? "kube-system" : release } = chart;
  const values = readHelmValues(draft, [...at, "values"], purpose === "list");
  if ([repository, version].some((value) => (value === undefined) === (path === undefined))) {
    draft.problem(at, {
      message: `${formatPath(at)} needs either repository and version, or path`,
      hint: "for example { name: cilium, repository: https://helm.cilium.io, version: 1.20.5 }",
      part: "key",
    });
  }
  return { ...chart, release, namespace, ...values };
}

/** Text with several lines is a script or a configuration file, which has variables of its own. */
function isPlainSetting(keys: Path, text: string): boolean {
  return !isInScript(keys) && !text.includes("\n");
}

export function readHelmValues(draft: Draft, path: Path, takesVariables: boolean): HelmValues {
  const inline = draft.value(path);
  const { documents = [], encrypted = false } = readReferencedDocuments(draft, path) ?? {};
  const [values = {}, ...more] = isMapping(inline) ? [inline] : documents.map(({ value }) => value);
  if (
    isMapping(values) &&
    more.length === 0 &&
    (values === inline || !manifestShape.safeParse(values).success)
  ) {
    const { content, hasValues } = fillValues(
      draft,
      path,
      values,
      (keys, text) => takesVariables && !encrypted && isPlainSetting(keys, text),
    );
    return { values: content, encrypted: encrypted || hasValues };
  }
  draft.problem(path, {
    message: `${formatPath(path)} refers to a file that is not a single mapping of Helm values`,
    hint: "use a file that you would pass to helm --values; from a HelmRelease, use only spec.values",
  });
  return { values: {}, encrypted };
}

function readSecret(
  draft: Draft,
  path: Path,
  { stringData, type = "Opaque", ...metadata }: NonNullable<EntrySpec["secret"]>,
): BootstrapManifest {
  const entries = Object.entries(stringData).map(([key, text]) => {
    const at = [...path, "stringData", key];
    if (text.startsWith("@")) return [key, readReference(draft, at, text)?.text ?? ""];
    return [key, fillValues(draft, at, text, () => true).content];
  });
  const secret = {
    apiVersion: "v1",
    kind: "Secret",
    metadata,
    type,
    stringData: Object.fromEntries(entries),
  };
  return secret;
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

function readManifests(draft: Draft, path: Path, purpose: Purpose): readonly BootstrapManifest[] {
  const problem = {
    message: `${formatPath(path)} has a document that is not a Kubernetes object`,
    hint: "each needs apiVersion, kind and metadata.name, and stringData takes only text; build a kustomization first",
  };
  const inline = draft.value(path);
  const { name, documents = [], encrypted = false } = readReferencedDocuments(draft, path) ?? {};
  // Other objects in a file are usually a project's own, whose variables are not meant for castle.
  const fill = (object: BootstrapManifest) => {
    const isSecret = object.kind === "Secret";
    return fillValues(draft, path, object, (keys, text) => {
      if (encrypted) return false;
      if (purpose === "network") return isSecret && !text.includes("\n");
      return isSecret || (name === undefined && isPlainSetting(keys, text));
    }).content;
  };
  const found = isMapping(inline) ? [{ value: inline, place: undefined }] : documents;
  return found.flatMap(({ value, place }) => {
    const { data } = documentShape.safeParse(value);
    if (data !== undefined) return [data].flat().map(fill);
    if (name === undefined || place === undefined) draft.problem(path, problem);
    else draft.problemIn(name, path, { ...problem, ...place([]) });
    return [];
  });
}
