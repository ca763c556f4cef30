import { join } from "node:path";
import { z } from "zod";
import { selectMap, selectString, selectStrings } from "../objects/fields.ts";
import type { UnseenObjects } from "../objects/input.ts";
import type { App, Apps } from "./app.ts";
import { generateApplications } from "./application-sets.ts";
import { type BuiltObject, type Fields, metadataOf, nameOf, namespaceOf } from "./objects.ts";
import type { SourceFiles } from "./source-files.ts";
import { globToRegExp } from "./source-ignore.ts";
import { asMapping, asList, asText } from "../../../spec/config-tree.ts";

const Source = z.looseObject({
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
    asText(body["apiVersion"]).startsWith("argoproj.io/") &&
    (body["kind"] === "Application" || body["kind"] === "ApplicationSet")
  );
}

/** The folders that an Application or ApplicationSet deploys. */
export function argoApps(object: BuiltObject, place: string, files: SourceFiles): Apps {
  if (object.body["kind"] === "Application") return readApplication(object, place, files);
  const name = `ApplicationSet ${namespaceOf(object) ?? "default"}/${nameOf(object)}`;
  const applications = generateApplications(object, files);
  if (applications === undefined) return { apps: [], unseen: [{ source: name, origin: place }] };
  const all = applications.map((body) => readApplication({ ...object, body, formerly: [] }, place, files));
  return {
    apps: all.flatMap(({ apps }) => apps).map((app) => ({ ...app, generated: app.origin.body })),
    unseen: all.flatMap(({ unseen }) => unseen),
  };
}

function readApplication(object: BuiltObject, place: string, files: SourceFiles): Apps {
  const spec = Spec.safeParse(object.body["spec"]).data;
  if (spec === undefined) return { apps: [], unseen: [] };
  const apps: App[] = [];
  const unseen: UnseenObjects[] = [];
  const namespace = spec.destination.namespace ?? undefined;
  const cluster = [spec.destination.server, spec.destination.name].map(asText).find((one) => !HERE.has(one));
  const several = spec.sources ?? [];
  for (const [index, source] of (several.length > 0 ? several : [spec.source]).entries()) {
    const chart = source?.chart ?? findChart(source, files);
    if (source && (chart !== undefined || source.path !== undefined)) {
      const { path = "", repoURL, directory } = source;
      const kustomize = asMapping(source.kustomize);
      const hasPlugin =
        source.plugin !== undefined && (chart !== undefined || !isPlainKustomize(source.plugin, files));
      // Most plugins wrap kustomize.
      if (hasPlugin && chart === undefined) unseen.push({ source: `plugin for ${path}`, origin: place });
      const field = several.length > 0 ? ["spec", "sources", index] : ["spec", "source"];
      apps.push({
        name: `Argo CD Application ${namespaceOf(object) ?? "default"}/${nameOf(object)}`,
        place,
        // A template expression that castle cannot evaluate.
        origin: /(?<!\$)\{\{/.test(JSON.stringify(kustomize)) ? { ...object, isUncertain: true } : object,
        source: repoURL.replace(/(?:\.git)?\/?$/, ""),
        path,
        pathField: [...field, "path"],
        chart:
          chart === undefined
            ? undefined
            : {
                use: { kind: "argo", application: object, source },
                unseen: { source: `Helm chart ${chart}`, namespace, origin: place },
              },
        hasPlugin,
        includes: (file) => isIncluded(file, directory ?? {}),
        cluster,
        overlay: {
          fields: readKustomizeOptions(kustomize),
          at: { ...object, path: [...field, "kustomize"] },
          ignoreMissingComponents: kustomize["ignoreMissingComponents"] === true,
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
    images: asList(options["images"]).map((text) => {
      const [, name, newName = "", newTag, digest] =
        /^(?:([^=]+)=)?([^@]+?)(?::([\w.-]+))?(?:@(.+))?$/.exec(asText(text)) ?? [];
      return { name: name ?? newName, newName, newTag, digest };
    }),
    replicas: asList(options["replicas"])
      .map(asMapping)
      .map(({ name, count }) => ({ name, count: Number(count) })),
  };
}

function isIncluded(
  path: string,
  { recurse, include, exclude }: NonNullable<z.infer<typeof Source>["directory"]>,
): boolean {
  if (path.includes("/") && recurse !== true) return false;
  if (!/\.(?:ya?ml|json)$/.test(path)) return false;
  // Here, `*` also matches a slash.
  const matches = (pattern: string) => globToRegExp(pattern.replaceAll(/\*+/g, "{**}")).test(path);
  return (!include || matches(include)) && !(exclude && matches(exclude));
}

const plainPlugins = new WeakMap<SourceFiles, ReadonlySet<string>>();

/** Whether the repository defines a plugin as nothing but `kustomize build`, which is a common way to enable Helm. */
function isPlainKustomize(plugin: unknown, files: SourceFiles): boolean {
  const names =
    plainPlugins.get(files) ??
    new Set(
      files
        .paths()
        .filter((file) => /\.ya?ml$/.test(file) && files.textOrEmpty(file).includes("generate:"))
        .flatMap((file) => files.objects(file))
        .flatMap(({ body }) =>
          Object.entries(selectMap([body, ...Object.values(body)], "configs.cmp.plugins")),
        )
        .filter(([, spec]) =>
          /^(?:\S*sh -c )?kustomize build(?: --enable-helm| \.)*$/.test(
            ["init.command", "generate.command", "generate.args"]
              .flatMap((path) => selectStrings(spec, path))
              .join(" "),
          ),
        )
        .map(([name]) => name),
    );
  plainPlugins.set(files, names);
  return names.has(selectString(plugin, "name") ?? "");
}
