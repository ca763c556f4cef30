import { basename, join, relative } from "node:path";
import { z } from "zod";
import type { UnseenObjects } from "../disease.ts";
import type { App } from "./app.ts";
import {
  type BuiltObject,
  type Fields,
  fieldsOf,
  isFields,
  listOf,
  metadataOf,
  nameOf,
  namespaceOf,
  textOf,
} from "./objects.ts";
import type { SourceFiles } from "./source-files.ts";
import { globToRegExp } from "./source-ignore.ts";

const Source = z.object({
  repoURL: z.string().default(""),
  path: z.string().optional(),
  chart: z.string().optional(),
  ref: z.string().optional(),
  plugin: z.unknown().optional(),
  helm: z.unknown().optional(),
  directory: z
    .object({ recurse: z.boolean().nullish(), include: z.string().nullish(), exclude: z.string().nullish() })
    .nullish(),
  kustomize: z.record(z.string(), z.unknown()).nullish(),
});
const Spec = z.object({
  source: Source.nullish(),
  sources: z.array(Source).nullish(),
  destination: z
    .object({ namespace: z.string().nullish(), server: z.string().nullish(), name: z.string().nullish() })
    .default({}),
});
const HERE: ReadonlySet<string> = new Set(["", "in-cluster", "https://kubernetes.default.svc"]);

export function isArgoApp({ body }: Pick<BuiltObject, "body">): boolean {
  return (
    textOf(body["apiVersion"]).startsWith("argoproj.io/") &&
    (body["kind"] === "Application" || body["kind"] === "ApplicationSet")
  );
}

export interface ArgoApps {
  readonly apps: readonly App[];
  /** Charts, plugins, and what only a running Argo CD knows. */
  readonly unseen: readonly UnseenObjects[];
}

/** The folders that an Application or ApplicationSet deploys. */
export function argoApps(object: BuiltObject, place: string, files: SourceFiles): ArgoApps {
  if (object.body["kind"] === "Application") return readApplication(object, place, files);
  const name = `ApplicationSet ${namespaceOf(object) ?? "default"}/${nameOf(object)}`;
  const applications = generateApplications(object, files);
  if (applications === undefined) return { apps: [], unseen: [{ source: name, origin: place }] };
  const all = applications.map((body) => readApplication({ ...object, body, formerly: [] }, place, files));
  return { apps: all.flatMap(({ apps }) => apps), unseen: all.flatMap(({ unseen }) => unseen) };
}

function readApplication(object: BuiltObject, place: string, files: SourceFiles): ArgoApps {
  const spec = Spec.safeParse(object.body["spec"]).data;
  if (spec === undefined) return { apps: [], unseen: [] };
  const apps: App[] = [];
  const unseen: UnseenObjects[] = [];
  const { namespace, server, name: cluster } = spec.destination;
  const several = spec.sources ?? [];
  for (const [index, source] of (several.length > 0 ? several : [spec.source]).entries()) {
    const chart = source?.chart ?? findChart(source, files);
    if (chart !== undefined) {
      unseen.push({ source: `Helm chart ${chart}`, namespace: namespace ?? undefined, origin: place });
    } else if (source?.path !== undefined) {
      const { path, repoURL, directory, kustomize, plugin } = source;
      // Most plugins wrap kustomize.
      if (plugin !== undefined) unseen.push({ source: `plugin for ${path}`, origin: place });
      const field = several.length > 0 ? ["spec", "sources", index] : ["spec", "source"];
      apps.push({
        name: `Argo CD Application ${namespaceOf(object) ?? "default"}/${nameOf(object)}`,
        place,
        // A template expression that castle cannot evaluate.
        origin: /(?<!\$)\{\{/.test(JSON.stringify(kustomize ?? {}))
          ? { ...object, isUncertain: true }
          : object,
        source: repoURL,
        path,
        pathField: [...field, "path"],
        hasPlugin: plugin !== undefined,
        includes: (file) => isIncluded(file, directory ?? {}),
        cluster: [server ?? "", cluster ?? ""].find((one) => !HERE.has(one)),
        overlay: {
          fields: readKustomizeOptions(kustomize ?? {}),
          at: { ...object, path: [...field, "kustomize"] },
          ignoreMissingComponents: kustomize?.["ignoreMissingComponents"] === true,
        },
        finish: (objects) => {
          for (const built of objects) {
            if (namespaceOf(built) === undefined && namespace) metadataOf(built)["namespace"] = namespace;
          }
        },
      });
    }
  }
  return { apps, unseen };
}

/** The path of a source that cannot be built here: a local chart, a template, or a plugin without a kustomization. */
function findChart(
  source: z.infer<typeof Source> | null | undefined,
  files: SourceFiles,
): string | undefined {
  if (source?.path === undefined) return undefined;
  if (source.path.includes("{{")) return source.path;
  const folder = join(files.root, source.path);
  if (files.kustomizationOf(folder) !== undefined) return undefined;
  return files.isFile(join(folder, "Chart.yaml")) || source.plugin !== undefined ? source.path : undefined;
}

/** Converts `source.kustomize` to the fields of a kustomization. Images have the form [NAME=]NEW[:TAG][@DIGEST]. */
function readKustomizeOptions(options: Fields): Fields {
  const { namespace, namePrefix, nameSuffix, components, commonAnnotations, commonLabels: pairs } = options;
  const includeSelectors = options["labelWithoutSelector"] !== true;
  return {
    namespace,
    namePrefix,
    nameSuffix,
    components,
    commonAnnotations,
    patches: options["patches"],
    labels: pairs
      ? [{ pairs, includeSelectors, includeTemplates: options["labelIncludeTemplates"] }]
      : undefined,
    images: listOf(options["images"]).map((text) => {
      const [, name, newName = "", newTag, digest] =
        /^(?:([^=]+)=)?([^@]+?)(?::([\w.-]+))?(?:@(.+))?$/.exec(textOf(text)) ?? [];
      return { name: name ?? newName, newName, newTag, digest };
    }),
    replicas: listOf(options["replicas"])
      .map(fieldsOf)
      .map(({ name, count }) => ({ name, count: Number(count) })),
  };
}

function isIncluded(
  path: string,
  {
    recurse,
    include,
    exclude,
  }: {
    recurse?: boolean | null | undefined;
    include?: string | null | undefined;
    exclude?: string | null | undefined;
  },
): boolean {
  if (path.includes("/") && recurse !== true) return false;
  if (!/\.(?:ya?ml|json)$/.test(path)) return false;
  if (include && !globToRegExp(include).test(path)) return false;
  return !exclude || !globToRegExp(exclude).test(path);
}

const Directories = z.array(z.object({ path: z.string(), exclude: z.boolean().nullish() }));
const Generator = z.object({
  list: z.object({ elements: z.array(z.record(z.string(), z.unknown())) }).optional(),
  git: z
    .object({
      directories: Directories.optional(),
      files: z.array(z.object({ path: z.string() })).optional(),
    })
    .optional(),
  matrix: z.object({ generators: z.array(z.unknown()) }).optional(),
  clusters: z.unknown().optional(),
});
const Template = z.object({ generators: z.array(z.unknown()), template: z.record(z.string(), z.unknown()) });

/** The Applications of an ApplicationSet; undefined if a generator needs a running Argo CD. */
function generateApplications(object: BuiltObject, files: SourceFiles): readonly Fields[] | undefined {
  const spec = Template.safeParse(object.body["spec"]).data;
  const parameters = spec?.generators.map((generator) => generateParameters(generator, files));
  if (spec === undefined || parameters === undefined || parameters.includes(undefined)) return undefined;
  return parameters
    .flatMap((one) => one ?? [])
    .map((values) => ({
      apiVersion: object.body["apiVersion"],
      kind: "Application",
      ...fillFields(spec.template, values),
    }));
}

function generateParameters(generator: unknown, files: SourceFiles): readonly Fields[] | undefined {
  const found = Generator.safeParse(generator).data;
  if (found?.list !== undefined) return found.list.elements;
  if (found?.git?.directories !== undefined) return listDirectories(found.git.directories, files);
  if (found?.git?.files !== undefined) {
    const patterns = found.git.files.map(({ path }) => globToRegExp(path));
    return files
      .filesBelow(files.root)
      .filter((file) => patterns.some((pattern) => pattern.test(relative(files.root, file))))
      .flatMap((file) => {
        const folder = relative(files.root, join(file, ".."));
        return files
          .yaml(file)
          .documents.flatMap(({ body }) =>
            isFields(body) ? [{ ...body, path: pathParameters(folder) }] : [],
          );
      });
  }
  if (found?.matrix !== undefined) {
    let all: readonly Fields[] = [{}];
    for (const inner of found.matrix.generators) {
      const next = generateParameters(inner, files);
      if (next === undefined) return undefined;
      all = all.flatMap((one) => next.map((other) => ({ ...one, ...other })));
    }
    return all;
  }
  return found?.clusters === undefined
    ? undefined
    : [{ name: "in-cluster", server: "https://kubernetes.default.svc" }];
}

function listDirectories(wanted: z.infer<typeof Directories>, files: SourceFiles): readonly Fields[] {
  const all: string[] = [];
  files.filesBelow(files.root, (folder) => all.push(relative(files.root, folder)) > 0);
  const [out, into] = [true, false].map((exclude) =>
    wanted
      .filter((one) => (one.exclude === true) === exclude)
      .map(({ path }) => globToRegExp(path.replace(/^\.?\/|\/$/g, ""))),
  );
  return all
    .filter((folder) => into?.some((one) => one.test(folder)) && !out?.some((one) => one.test(folder)))
    .map((folder) => ({ path: pathParameters(folder) }));
}

function pathParameters(path: string): Fields {
  const name = basename(path);
  return {
    path,
    basename: name,
    basenameNormalized: name.replaceAll(/[^a-z0-9.-]/gi, "-"),
    segments: path.split("/"),
  };
}

function fillFields(fields: Fields, values: Fields): Fields {
  return Object.fromEntries(Object.entries(fields).map(([key, value]) => [key, fillTemplate(value, values)]));
}

/** {{path}} and {{.path.path}} are the same in the older and the newer templates. */
function fillTemplate(value: unknown, values: Fields): unknown {
  if (Array.isArray(value)) return value.map((item) => fillTemplate(item, values));
  if (isFields(value)) return fillFields(value, values);
  if (typeof value !== "string") return value;
  return value.replaceAll(/\{\{-?\s*(.*?)\s*-?\}\}/g, (whole, expression: string) => {
    const segment = /^(?:index\s+\.path\.segments\s+(\d+)|path\[(\d+)\])$/.exec(expression);
    const keys =
      segment === null
        ? expression.replace(/^\./, "").split(".")
        : ["path", "segments", segment[1] ?? segment[2] ?? ""];
    let found: unknown = values;
    for (const key of keys)
      found = typeof found === "object" && found !== null ? Reflect.get(found, key) : undefined;
    if (isFields(found)) found = found["path"];
    return found === undefined || typeof found === "object" ? whole : textOf(found);
  });
}
