import { join, relative } from "node:path";
import { z } from "zod";
import { isLegacyKustomization } from "../objects/flux-objects.ts";
import type { App } from "./app.ts";
import type { Build } from "./build.ts";
import { type BuiltObject, type Fields, fieldsAt, metadataOf, nameOf, namespaceOf } from "./objects.ts";
import type { SourceFiles } from "./source-files.ts";
import { isSourceIgnored } from "./source-ignore.ts";
import { type Variables, substitute } from "./substitute.ts";
import { asMapping, isMapping, asList, asText } from "../../../spec/config-tree.ts";

const Reference = z.object({ kind: z.string(), name: z.string(), optional: z.boolean().nullish() });
const Spec = z.object({
  path: z.string().nullish(),
  suspend: z.boolean().nullish(),
  sourceRef: z.object({ kind: z.string(), name: z.string() }).nullish(),
  kubeConfig: z.unknown().optional(),
  postBuild: z
    .object({
      substitute: z.record(z.string(), z.unknown()).nullish(),
      substituteFrom: z.array(Reference).nullish(),
    })
    .nullish(),
});
const Instance = z.object({
  sync: z.object({
    kind: z.string().default("GitRepository"),
    url: z.string(),
    path: z.string(),
    name: z.string().optional(),
  }),
});

/** Finds an object in the repository. If several clusters have one, the one closest to the file `near` is used. */
export type FindObject = (kind: string, name: string, near: string) => Fields | undefined;

export function isFluxApp({ body }: Pick<BuiltObject, "body">): boolean {
  const [group] = asText(body["apiVersion"]).split("/");
  return (
    (body["kind"] === "Kustomization" && group === "kustomize.toolkit.fluxcd.io") ||
    (body["kind"] === "FluxInstance" && group === "fluxcd.controlplane.io")
  );
}

/** A Flux Kustomization, or the folder that a FluxInstance starts from. */
export function fluxApp(object: BuiltObject, files: SourceFiles, findObject: FindObject): App | undefined {
  const place = files.place(object.file, object.line);
  const at = { ...object, path: ["spec"] };
  const name = `${asText(object.body["kind"])} ${namespaceOf(object) ?? "default"}/${nameOf(object)}`;
  if (object.body["kind"] === "FluxInstance") {
    const sync = Instance.safeParse(object.body["spec"]).data?.sync;
    if (sync === undefined) return undefined;
    return {
      name,
      place,
      origin: object,
      generated: createKustomization(sync.name ?? "flux-system", object, { path: sync.path, prune: true }),
      source: "flux-system",
      path: resolvePath(files, object.file, sync),
      overlay: { fields: {}, at, isIgnored: (file) => isSourceIgnored(files, file) },
      pathField: ["spec", "sync", "path"],
    };
  }
  const spec = Spec.safeParse(object.body["spec"]).data;
  if (spec === undefined) return undefined;
  const fields = asMapping(object.body["spec"]);
  const { kind = "GitRepository", name: source = "flux-system" } = spec.sourceRef ?? {};
  const ignore = asText(asMapping(findObject(kind, source, object.file)?.["spec"])["ignore"]);
  return {
    name: `Flux ${name}`,
    place,
    origin: object,
    source: kind === "GitRepository" ? source : `${kind} ${source}`,
    path: resolvePath(files, object.file, { kind, path: spec.path ?? "" }),
    pathField: ["spec", "path"],
    suspended: spec.suspend === true,
    cluster: spec.kubeConfig === undefined ? undefined : JSON.stringify(spec.kubeConfig),
    overlay: {
      fields: readKustomizeOptions(fields),
      at,
      ignoreMissingComponents: fields["ignoreMissingComponents"] === true,
      isIgnored: (file) => isSourceIgnored(files, file, ignore),
    },
    finish: (objects) => {
      for (const key of ["labels", "annotations"]) {
        const pairs = asMapping(fields["commonMetadata"])[key];
        if (isMapping(pairs)) for (const one of objects) Object.assign(fieldsAt(metadataOf(one), key), pairs);
      }
      if (spec.postBuild) substitute(objects, collectVariables(spec.postBuild, findObject, object.file));
    },
  };
}

/** A Kustomization that another object creates in its own namespace. */
export function createKustomization(name: string, creator: BuiltObject, spec: Fields): Fields {
  const metadata = { name, namespace: namespaceOf(creator) ?? "flux-system" };
  return { apiVersion: "kustomize.toolkit.fluxcd.io/v1", kind: "Kustomization", metadata, spec };
}

/** Early Flux releases used kustomize 3, which accepts duplicate keys. */
export function relaxForLegacyFlux({ origin }: App, build: Build): Build {
  if (!isLegacyKustomization(origin.body["apiVersion"])) return build;
  const problems = build.problems.map((problem) =>
    /mapping key .* already defined/.test(problem.message)
      ? { ...problem, isTolerated: true, fix: "remove one of the two keys; Flux 0.15 and later reject them" }
      : problem,
  );
  return { ...build, problems };
}

/** An OCI artifact or a bucket is often built from a subfolder, and its paths are relative to that folder. */
function resolvePath(
  files: SourceFiles,
  file: string,
  { kind, path }: { kind: string; path: string },
): string {
  const parts = kind === "GitRepository" ? [] : relative(files.root, file).split("/");
  const candidates = parts.map((_, depth) => join(...parts.slice(0, depth), path));
  return candidates.find((one) => files.isFolder(join(files.root, one))) ?? path;
}

/** The FluxInstance that the flux-instance chart creates from a HelmRelease or a values file. */
export function readChartInstance(object: BuiltObject, files: SourceFiles): readonly BuiltObject[] {
  const values = asMapping(asMapping(object.body["spec"])["values"] ?? object.body);
  const sync = Instance.safeParse(values["instance"]).data?.sync;
  if (!sync?.path || !files.isFolder(join(files.root, resolvePath(files, object.file, sync)))) return [];
  const body = {
    apiVersion: "fluxcd.controlplane.io/v1",
    kind: "FluxInstance",
    metadata: { name: "flux", namespace: "flux-system" },
    spec: { distribution: { version: "2.x", registry: "ghcr.io/fluxcd" }, sync: { ref: "main", ...sync } },
  };
  return [{ ...object, body, isFromChart: true }];
}

/** Converts a Flux Kustomization's spec to the fields of a kustomization. */
function readKustomizeOptions(spec: Fields): Fields {
  const { targetNamespace: namespace, namePrefix, nameSuffix, components, images, patches } = spec;
  return {
    namespace,
    namePrefix,
    nameSuffix,
    components,
    images,
    patches,
    patchesStrategicMerge: asList(spec["patchesStrategicMerge"]).map((patch) => JSON.stringify(patch)),
    patchesJson6902: asList(spec["patchesJson6902"])
      .map(asMapping)
      .map(({ target, patch }) => ({ target, patch: JSON.stringify(patch) })),
  };
}

function collectVariables(
  { substitute: own, substituteFrom }: NonNullable<z.infer<typeof Spec>["postBuild"]>,
  findObject: FindObject,
  near: string,
): Variables {
  const found = (substituteFrom ?? []).flatMap(({ kind, name }): readonly (readonly [string, unknown])[] => {
    const { data, stringData, sops } = findObject(kind, name, near) ?? {};
    if (kind !== "Secret" && sops === undefined) return Object.entries(asMapping(data));
    // Findings quote values, so secret ones are not substituted.
    return Object.keys({ ...asMapping(data), ...asMapping(stringData) }).map((key) => [key, `\${${key}}`]);
  });
  return new Map(
    [...found, ...Object.entries(own ?? {})].map(([key, value]) => [key, asText(value).replaceAll("\n", "")]),
  );
}
