import { parse } from "yaml";
import { z } from "zod";
import type { App } from "./app.ts";
import { Kustomization } from "./kustomization.ts";
import {
  type BuiltObject,
  type Fields,
  isFields,
  metadataOf,
  nameOf,
  namespaceOf,
  textOf,
} from "./objects.ts";

const Reference = z.object({ kind: z.string(), name: z.string(), optional: z.boolean().nullish() });
const Spec = z.object({
  path: z.string().nullish(),
  suspend: z.boolean().nullish(),
  sourceRef: z.object({ kind: z.string(), name: z.string() }).nullish(),
  targetNamespace: z.string().nullish(),
  kubeConfig: z.unknown().optional(),
  commonMetadata: z.object({ labels: z.unknown().optional() }).nullish(),
  postBuild: z
    .object({
      substitute: z.record(z.string(), z.unknown()).nullish(),
      substituteFrom: z.array(Reference).nullish(),
    })
    .nullish(),
});
const Changes = Kustomization.pick({
  patches: true,
  patchesStrategicMerge: true,
  patchesJson6902: true,
  images: true,
  components: true,
  namePrefix: true,
  nameSuffix: true,
}).strip();
const Instance = z.object({
  sync: z.object({ kind: z.string().default("GitRepository"), url: z.string(), path: z.string() }),
});

/** What a ConfigMap or Secret of the repository holds; undefined: it is not there, or encrypted. */
export type FindValues = (kind: string, name: string, near: string) => Fields | undefined;

export function isFluxApp({ body }: Pick<BuiltObject, "body">): boolean {
  const [group] = textOf(body["apiVersion"]).split("/");
  return (
    (body["kind"] === "Kustomization" && group === "kustomize.toolkit.fluxcd.io") ||
    (body["kind"] === "FluxInstance" && group === "fluxcd.controlplane.io")
  );
}

/** A Flux Kustomization, or the folder that a FluxInstance starts from. */
export function fluxApp(object: BuiltObject, place: string, findValues: FindValues): App | undefined {
  const name = `${textOf(object.body["kind"])} ${namespaceOf(object) ?? "default"}/${nameOf(object)}`;
  if (object.body["kind"] === "FluxInstance") {
    const sync = Instance.safeParse(object.body["spec"]).data?.sync;
    if (sync === undefined) return undefined;
    return {
      name,
      place,
      origin: object,
      source: "flux-system",
      path: sync.path,
      style: "kustomize",
      pathField: ["spec", "sync", "path"],
    };
  }
  const spec = Spec.safeParse(object.body["spec"]).data;
  if (spec === undefined) return undefined;
  const changes = Changes.safeParse(object.body["spec"]).data;
  const { kind = "GitRepository", name: source = "flux-system" } = spec.sourceRef ?? {};
  return {
    name: `Flux ${name}`,
    place,
    origin: object,
    source: kind === "GitRepository" ? source : `${kind} ${source}`,
    path: spec.path ?? "",
    pathField: ["spec", "path"],
    style: "kustomize",
    suspended: spec.suspend === true,
    cluster: spec.kubeConfig === undefined ? undefined : JSON.stringify(spec.kubeConfig),
    overlay: { ...changes, namespace: spec.targetNamespace, place },
    finish: (objects) => {
      if (spec.postBuild) substitute(objects, collectVariables(spec.postBuild, findValues, object.file));
    },
  };
}

interface Variables {
  readonly values: ReadonlyMap<string, string>;
  /** Some are encrypted, or lie in the cluster alone. */
  readonly incomplete: boolean;
}

function collectVariables(
  { substitute: own, substituteFrom }: NonNullable<z.infer<typeof Spec>["postBuild"]>,
  findValues: FindValues,
  near: string,
): Variables {
  const found = (substituteFrom ?? []).map(({ kind, name }) => findValues(kind, name, near));
  const values = [...found, own ?? {}].flatMap((one) => Object.entries(one ?? {}));
  return {
    values: new Map(values.map(([key, value]) => [key, textOf(value)])),
    incomplete: found.includes(undefined),
  };
}

function substitute(objects: readonly BuiltObject[], known: Variables): void {
  for (const object of objects) {
    const { labels, annotations } = metadataOf(object);
    const off = [labels, annotations].some(
      (one) => isFields(one) && one["kustomize.toolkit.fluxcd.io/substitute"] === "disabled",
    );
    if (off) continue;
    object.template = object.body;
    object.body = substituteFields(object.body, known);
  }
}

const VARIABLE = /\$\{([A-Za-z_][A-Za-z0-9_]*)(?::?([-=])((?:[^{}]|\{[^{}]*\})*))?\}/g;

/** Flux puts values into the text of the objects: a whole value of digits becomes a number. What is unknown stays. */
function substituteValue(value: unknown, known: Variables): unknown {
  if (Array.isArray(value)) return value.map((item) => substituteValue(item, known));
  if (isFields(value)) return substituteFields(value, known);
  if (typeof value !== "string" || !value.includes("${")) return value;
  const text = replaceVariables(value, known);
  if (text === value || value.includes("\n") || text.includes("${")) return text;
  if (!/^[\w.+-]*$/.test(text)) return text;
  const typed: unknown = parse(text);
  return typed ?? "";
}

function substituteFields(fields: Fields, known: Variables): Fields {
  return Object.fromEntries(
    Object.entries(fields).map(([key, value]) => [
      replaceVariables(key, known),
      substituteValue(value, known),
    ]),
  );
}

function replaceVariables(text: string, { values, incomplete }: Variables): string {
  return text.replaceAll(VARIABLE, (whole, name: string, operator?: string, fallback = "") => {
    const value = values.get(name);
    if (value !== undefined && (value !== "" || operator === undefined)) return value;
    if (operator !== undefined) return fallback;
    return incomplete ? whole : "";
  });
}
