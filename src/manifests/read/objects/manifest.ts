import { z } from "zod";
import { type YamlProblem, type YamlFile, readDocuments } from "./yaml-documents.ts";
import { isMapping } from "../../../spec/config-tree.ts";

/** One Kubernetes object as it was written or applied. */
export interface Manifest {
  readonly apiVersion: string;
  readonly kind: string;
  readonly namespace: string;
  /** Empty if the object has none, which the API server rejects. */
  readonly name: string;
  readonly labels: Readonly<Record<string, string>>;
  /** The whole object. Each rule parses the fields that it needs. */
  readonly body: unknown;
  /** Its location: FILE:LINE, or the cluster. */
  readonly origin: string;
  /** In a repository: the Flux or Argo CD object whose build produced it. */
  readonly appliedBy?: Manifest | undefined;
  /** The body before Flux substituted variables; undefined if substitution does not apply to it. */
  readonly template?: unknown;
  /** In a repository: its values that are set outside of `origin`, for example by a patch. */
  readonly listChanges?: (() => readonly FieldChange[]) | undefined;
}

export interface FieldChange {
  readonly key: string;
  readonly value: string;
  /** FILE:LINE */
  readonly place: string;
}

/** As lenient as possible: the schema check reports what the API server would reject. */
const Text = z.string().optional().catch(undefined);
const Head = z.object({
  apiVersion: z.string(),
  kind: z.string(),
  metadata: z.looseObject({
    name: z.union([z.string(), z.number(), z.boolean()]).transform(String).optional().catch(undefined),
    generateName: Text,
    namespace: Text,
    labels: z.record(z.string(), z.unknown()).nullish().catch(undefined),
  }),
});
/** Built-in API groups, whose objects all need a name. */
const BUILT_IN =
  /^(?:v1|(?:apps|batch|autoscaling|policy|(?:networking|rbac\.authorization|storage)\.k8s\.io)\/.+)$/;

/** KIND NAMESPACE/NAME, as used in findings. */
export function objectName({ kind, namespace, name }: Pick<Manifest, "kind" | "namespace" | "name">): string {
  return `${kind} ${namespace}/${name}`;
}

/** Returns undefined if the body is not a Kubernetes object. */
export function manifestOf(body: unknown, origin: string): Manifest | undefined {
  const head = Head.safeParse(body).data;
  if (head === undefined) return undefined;
  const { apiVersion, kind, metadata } = head;
  const name = metadata.name ?? metadata.generateName;
  if (name === undefined && !BUILT_IN.test(apiVersion)) return undefined;
  const labels = Object.entries(metadata.labels ?? {}).map(([key, value]) => [key, String(value)] as const);
  return {
    apiVersion,
    kind,
    name: name ?? "",
    namespace: metadata.namespace ?? "default",
    labels: Object.fromEntries(labels),
    body,
    origin,
  };
}

/** A YAML document that is not a Kubernetes object, for example Helm's values. */
export interface LooseDocument {
  readonly body: unknown;
  readonly origin: string;
}

export interface ReadYaml {
  readonly manifests: readonly Manifest[];
  readonly others: readonly LooseDocument[];
  /** Documents that are not valid YAML. */
  readonly problems: readonly YamlProblem[];
}

/**
 * Every object of a YAML text.
 * @param line where the text starts in `file`, if it is embedded
 */
export function readYaml(text: string, file: string, line = 1): ReadYaml {
  return manifestsOf(readDocuments(text, line), file);
}

export function manifestsOf({ documents, problems }: YamlFile, file: string): ReadYaml {
  const manifests: Manifest[] = [];
  const others: LooseDocument[] = [];
  for (const { body, line: start } of documents) {
    if (!isMapping(body)) continue;
    const origin = `${file}:${start}`;
    const found = itemsOf(body).map((item) => manifestOf(item, origin));
    const known = found.filter((one) => one !== undefined);
    if (known.length > 0) manifests.push(...known);
    else others.push({ body, origin });
  }
  return { manifests, others, problems };
}

const List = z.object({ kind: z.string().regex(/List$/), items: z.array(z.unknown()) });

/** The items of a List, or the object itself. */
export function itemsOf(body: unknown): readonly unknown[] {
  return List.safeParse(body).data?.items ?? [body];
}
