import { selectString, selectStrings, selectValues } from "../../../manifests/read/objects/fields.ts";
import type { Manifest } from "../../../manifests/read/objects/manifest.ts";
import { readDocuments } from "../../../manifests/read/objects/yaml-documents.ts";
import type { Fields } from "../../../manifests/read/repository/objects.ts";
import type { Problem } from "../documents.ts";
import { isVariable } from "../../../manifests/read/objects/variables.ts";
import { type ClusterChange, formatObject, type ObjectPair, type Owner } from "../owner.ts";
import { qualifyKind, readPath } from "./fields.ts";
import { asMapping, isMapping, asText } from "../../../spec/config-tree.ts";

export interface ImageUse {
  /** The container's name, or the path of the field. */
  readonly name: string;
  /** Starts with a colon if the values have only a tag. */
  readonly image: string;
  /** The maps around the field, innermost first. */
  readonly parents: readonly Fields[];
}

/** Undefined unless the object is a pod or a built-in workload. */
export function readPodSpec(object: Manifest): unknown {
  const kind = qualifyKind(object);
  if (kind === "Pod") return readPath(object.body, "spec");
  if (kind === "CronJob.batch") return readPath(object.body, "spec.jobTemplate.spec.template.spec");
  return /\.(apps|batch)$|^Rollout\./.test(kind) ? readPath(object.body, "spec.template.spec") : undefined;
}

/** These mention images without running them. */
const RUNS_NOTHING =
  /\.(fluxcd\.io|fluxcd\.controlplane\.io|k8s\.io|kyverno\.io)$|^Application(Set)?\.|^\w+$/;

/** Of a workload, or of an operator's custom resource. */
export function listImages(object: Manifest): readonly ImageUse[] {
  const pod = readPodSpec(object);
  if (pod === undefined)
    return RUNS_NOTHING.test(qualifyKind(object))
      ? []
      : searchImages(readPath(object.body, "spec"), ["spec"]);
  return ["initContainers", "containers", "volumes"]
    .flatMap((key) => selectValues(pod, key))
    .flatMap((item) => {
      const image = selectString(item, "image") ?? selectString(item, "image.reference");
      return image === undefined ? [] : [{ name: selectString(item, "name") ?? "", image, parents: [] }];
    });
}

/** The grammar of github.com/distribution/reference, which the kubelet uses. */
const REFERENCE =
  /^(?:(?:[a-zA-Z\d](?:[\w.-]*[a-zA-Z\d])?|\[[\da-fA-F:]+\])(?::\d+)?\/)?[a-z\d]+(?:(?:[._/]|__|-+)[a-z\d]+)*(?::\w[\w.-]{0,127})?(?:@sha(?:256:[\da-f]{64}|384:[\da-f]{96}|512:[\da-f]{128}))?$/;
const MAX_NAME_LENGTH = 255;
/** Go's templates print `<nil>` and `<no value>` for a missing value. */
const PLACEHOLDER = /^[A-Z_-]+(?::(?!v?\d)|$)|<(?!nil>|no value>).*>|PLACEHOLDER|(?:REPLACE|CHANGE)[_-]?ME/;

function isInvalid(image: string): boolean {
  if (isVariable(image) || PLACEHOLDER.test(image)) return false;
  return !REFERENCE.test(image) || image.replace(/[:@][^/]*$/, "").length > MAX_NAME_LENGTH;
}

function listInvalid(owners: readonly Owner[]) {
  return (
    owners
      .flatMap(({ objects }) => objects)
      .flatMap((object) => listImages(object).map((use) => ({ ...use, object })))
      // An operator's field may hold a file, or only a part of a reference.
      .filter(
        ({ image, object }) => isInvalid(image) && (readPodSpec(object) || /^\w[^:]*\/.*:\w/.test(image)),
      )
  );
}

/** The new images that the API server accepts, and the kubelet does not. */
export function findInvalidImages({ before, after }: ClusterChange): readonly Problem[] {
  const known = new Set(listInvalid(before).map(({ object, image }) => `${formatObject(object)} ${image}`));
  return listInvalid(after)
    .filter(({ object, image }) => !known.has(`${formatObject(object)} ${image}`))
    .map(({ object, name, image }) => ({
      rule: "invalid-image",
      object: formatObject(object),
      place: object.origin,
      message: `"${image}" is not a valid image, so container ${name} cannot start (InvalidImageName)`,
      fix: "write it as REGISTRY/NAME:TAG or REGISTRY/NAME:TAG@sha256:DIGEST, with the name in lower case",
    }));
}

function formatImage(value: unknown): string {
  if (!isMapping(value)) return typeof value === "string" ? value : "";
  const { registry, name, repository = name, tag, digest } = value;
  const path = [registry, repository].map(asText).filter(Boolean).join("/");
  return `${path}${asText(tag) && `:${asText(tag)}`}${asText(digest) && `@${asText(digest)}`}`;
}

function searchImages(
  value: unknown,
  path: readonly string[],
  outer: readonly Fields[] = [],
): readonly ImageUse[] {
  if (Array.isArray(value))
    return value.flatMap((item, index) =>
      searchImages(item, [...path, selectString(item, "name") ?? String(index)], outer),
    );
  if (!isMapping(value) || value["enabled"] === false) return [];
  const parents = [value, ...outer];
  return Object.entries(value).flatMap(([key, inner]) => {
    if (/^(env|extraEnv\w*|secrets?|stringData)$/.test(key)) return [];
    const image = /^(image|imageName|[a-z]+Image)$/.test(key) ? formatImage(inner) : "";
    return /^[\w${}./:@+-]+$/.test(image) && !image.includes("://")
      ? [{ name: [...path, key].join("."), image, parents }]
      : searchImages(inner, [...path, key], parents);
  });
}

/** The images in the values that a HelmRelease or an Application states itself. */
export function listInlineImages({ body }: Manifest): readonly ImageUse[] {
  const helm = ["spec.source.helm", "spec.sources.helm"].flatMap((path) => selectValues(body, path));
  return [
    readPath(body, "spec.values"),
    ...selectStrings(helm, "values").map((text) => readDocuments(text).documents[0]?.body),
    ...selectValues(helm, "valuesObject"),
  ].flatMap((values) => searchImages(asMapping(values), []));
}

function lacksWorkloads({ gaps, objects }: Owner): boolean {
  return gaps.length > 0 && objects.every((object) => listImages(object).length === 0);
}

/** The manifests of the owners whose workloads are unknown in at least one tree. */
export function pairUnrendered({ before, after }: ClusterChange): readonly ObjectPair[] {
  const owners = new Map(before.map((owner) => [owner.name, owner]));
  return after.flatMap((owner) => {
    const old = owners.get(owner.name);
    return old && [old, owner].some(lacksWorkloads)
      ? [{ before: old.manifest, after: owner.manifest, owner }]
      : [];
  });
}
