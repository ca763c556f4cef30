import { type Build, type BuildProblem, listUnreadable, PATCH_FIX } from "./build.ts";
import {
  type Entry,
  FIELDS,
  type Kustomization,
  type KustomizationTree,
  isResource,
  readObjects,
  readPatches,
} from "./kustomization.ts";
import {
  type BuiltObject,
  type Fields,
  copyFields,
  fieldsAt,
  keyOf,
  metadataOf,
  nameOf,
  namespaceOf,
} from "./objects.ts";
import { applyPatch, selects } from "./patches.ts";
import type { SourceFiles } from "./source-files.ts";
import { asMapping, asList, asText } from "../../../spec/config-tree.ts";

/** Fields that the fallback does not implement, and that can change the result of a check. */
const UNSUPPORTED = /^(?:namePrefix|nameSuffix|transformers|replacements|openapi|imageTags)$/;
export const CLUSTER_SCOPED = `APIService CSIDriver CSINode ClusterRole ClusterRoleBinding ComponentStatus
  CustomResourceDefinition FlowSchema IngressClass MutatingWebhookConfiguration Node PersistentVolume PriorityClass
  PriorityLevelConfiguration RuntimeClass StorageClass ValidatingAdmissionPolicy ValidatingAdmissionPolicyBinding
  ValidatingWebhookConfiguration VolumeAttachment`.split(/\s+/);
const WORKLOAD = /^(?:Deployment|DaemonSet|StatefulSet|ReplicaSet)$/;

/**
 * Approximates a build: resources, generators, patches, namespace, labels and images. Objects that anything else may
 * change are marked as uncertain. Do not extend this; the real kustomize is the reference.
 */
export function buildWithoutProgram(files: SourceFiles, tree: KustomizationTree): Omit<Build, "unseen"> {
  const fallback = new Fallback(files);
  const objects = fallback.accumulate(tree.root, []).filter((object) => {
    const local = asMapping(metadataOf(object)["annotations"])["config.kubernetes.io/local-config"];
    return asText(local ?? false) === "false";
  });
  return {
    objects,
    problems: fallback.problems.filter(({ unread }) => unread === true || !tree.isUncertain),
  };
}

class Fallback {
  readonly problems: BuildProblem[] = [];
  readonly #files: SourceFiles;

  constructor(files: SourceFiles) {
    this.#files = files;
  }

  accumulate({ entries }: Kustomization, objects: BuiltObject[]): BuiltObject[] {
    const common = entries.find(({ field }) => field === "generatorOptions")?.value;
    for (const entry of entries) {
      const { field, child, isRewritten = false } = entry;
      if (!FIELDS.includes(field)) {
        const message = `invalid Kustomization: unknown field "${field}"`;
        this.#fail(entry, { message, fix: "correct or remove the field", isTolerated: isRewritten });
      } else if (isResource(entry)) this.#addResources(objects, entry);
      else if (child !== undefined) this.accumulate(child, objects);
      else if (field.startsWith("patches")) this.#patch(objects, entry);
      else if (/generators?$/i.test(field)) this.#generate(objects, entry, common);
      else for (const object of objects) transform(object, entry);
    }
    return objects;
  }

  #addResources(objects: BuiltObject[], entry: Entry): void {
    this.problems.push(...entry.files.flatMap((file) => listUnreadable(this.#files, file)));
    const known = new Set(objects.filter(({ isUncertain }) => isUncertain !== true).map(keyOf));
    for (const object of entry.child ? this.accumulate(entry.child, []) : readObjects(this.#files, entry)) {
      const kind = asText(object.body["kind"]);
      if (kind.endsWith("List") && nameOf(object) === "") continue;
      if (kind === "" || nameOf(object) === "") {
        const message = `the resource has no ${kind === "" ? "kind" : "metadata.name"}`;
        this.problems.push({
          place: this.#files.place(object.file, object.line),
          message,
          fix: "add the field, or remove the file from resources",
        });
      } else if (known.has(keyOf(object)) && object.isUncertain !== true) {
        this.#fail(entry, {
          message: `${kind} ${nameOf(object)} is included twice`,
          fix: "include the object only once",
        });
      } else objects.push({ ...object, body: copyFields(object.body) });
      if (object.isUncertain !== true) known.add(keyOf(object));
    }
  }

  #generate(objects: BuiltObject[], entry: Entry, common: unknown): void {
    const { behavior, options } = asMapping(entry.value);
    for (const object of readObjects(this.#files, entry)) {
      for (const { labels, annotations } of [common, options].map(asMapping)) {
        addPairs(object, "metadata.labels", labels);
        addPairs(object, "metadata.annotations", annotations);
      }
      const base = objects.find((one) => selects({ kind: object.body["kind"], ...metadataOf(object) }, one));
      if (base !== undefined && (behavior === "merge" || behavior === "replace"))
        applyPatch(base, object.body);
      else objects.push(object);
    }
  }

  #patch(objects: BuiltObject[], entry: Entry): void {
    this.problems.push(...entry.files.flatMap((file) => listUnreadable(this.#files, file)));
    const { target, path: _path, patch: _patch, ...options } = asMapping(entry.value);
    const isExact = Object.keys(options).length === 0;
    if (!isExact) for (const object of objects) object.isUncertain ||= selects(target, object);
    for (const { body } of readPatches(this.#files, entry)) {
      if (body === null) continue;
      const { kind, metadata, $patch } = asMapping(body);
      const { name, namespace } = asMapping(metadata);
      const selected = objects.filter((object) => selects(target ?? { kind, name, namespace }, object));
      const isComplete =
        entry.mayLackTarget !== true &&
        this.problems.length === 0 &&
        !objects.some(({ isUncertain }) => isUncertain);
      if (!target && isComplete && !objects.some((object) => selects({ kind, name }, object))) {
        const message = `no resource matches the patch for ${asText(kind)} ${asText(name)}`;
        this.#fail(entry, { message, fix: PATCH_FIX });
      }
      for (const object of selected) {
        if ($patch === "delete") objects.splice(objects.indexOf(object), 1);
        else if (target || (selected.length === 1 && kind !== undefined)) applyPatch(object, body);
        else object.isUncertain = true;
      }
    }
  }

  #fail({ at }: Entry, problem: Omit<BuildProblem, "place">): void {
    this.problems.push({ place: this.#files.placeOf(at), ...problem });
  }
}

function transform(object: BuiltObject, { field, value }: Entry): void {
  const fields = asMapping(value);
  if (field === "namespace" && value !== "") setNamespace(object, asText(value));
  else if (field === "commonLabels") addLabels(object, { pairs: value, includeSelectors: true });
  else if (field === "labels") addLabels(object, fields);
  else if (field === "commonAnnotations") addPairs(object, "metadata.annotations", value);
  else if (field === "images") setImage(object.body, fields);
  else if (UNSUPPORTED.test(field)) {
    object.isUncertain ||= asList(fields["targets"] ?? [{}]).some((one) =>
      selects(asMapping(one)["select"], object),
    );
  }
}

function setNamespace(object: BuiltObject, namespace: string): void {
  object.formerly.push({ name: nameOf(object), namespace: namespaceOf(object) });
  if (object.body["kind"] === "Namespace") metadataOf(object)["name"] = namespace;
  else if (!CLUSTER_SCOPED.includes(asText(object.body["kind"]))) metadataOf(object)["namespace"] = namespace;
  for (const subject of asList(object.body["subjects"]).map(asMapping)) {
    if (subject["kind"] === "ServiceAccount") subject["namespace"] ??= namespace;
  }
}

function addLabels(
  object: BuiltObject,
  { pairs, includeSelectors, includeTemplates, ...rest }: Fields,
): void {
  const add = (path: string) => addPairs(object, path, pairs);
  const kind = asText(object.body["kind"]);
  object.isUncertain ||= Object.keys(rest).length > 0;
  add("metadata.labels");
  if (includeSelectors === true && kind === "Service") add("spec.selector");
  if (includeSelectors === true && WORKLOAD.test(kind)) add("spec.selector.matchLabels");
  if (includeSelectors !== true && includeTemplates !== true) return;
  if (WORKLOAD.test(kind) || kind === "Job") add("spec.template.metadata.labels");
  else object.isUncertain ||= kind === "CronJob" || kind === "ReplicationController";
}

function addPairs({ body }: BuiltObject, path: string, pairs: unknown): void {
  const map = path.split(".").reduce(fieldsAt, body);
  for (const [key, value] of Object.entries(asMapping(pairs))) map[key] = asText(value);
}

function setImage(value: unknown, change: Fields): void {
  if (typeof value !== "object" || value === null) return;
  for (const inner of Object.values(value)) setImage(inner, change);
  const { name, newName = name, newTag, digest } = change;
  const container = asMapping(value);
  const [, base = "", old = ""] = /^(.+?)((?::[\w.-]+)?(?:@.+)?)$/.exec(asText(container["image"])) ?? [];
  const version = (newTag ? `:${asText(newTag)}` : "") + (digest ? `@${asText(digest)}` : "");
  if (base === name) container["image"] = asText(newName) + (version || old);
}
