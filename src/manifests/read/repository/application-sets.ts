import { basename, join, relative } from "node:path";
import { z } from "zod";
import { selectString } from "../objects/fields.ts";
import { type BuiltObject, type Fields, namespaceOf } from "./objects.ts";
import type { SourceFiles } from "./source-files.ts";
import { globToRegExp } from "./source-ignore.ts";
import { asMapping, isMapping, asText } from "../../../spec/config-tree.ts";

const Directories = z.array(z.object({ path: z.string(), exclude: z.boolean().nullish() }));
const Generator = z.object({
  list: z.object({ elements: z.array(z.record(z.string(), z.unknown())) }).optional(),
  git: z
    .object({
      directories: Directories.optional(),
      files: Directories.optional(),
    })
    .optional(),
  matrix: z.object({ generators: z.array(z.unknown()) }).optional(),
  clusters: z.unknown().optional(),
  selector: z.strictObject({ matchLabels: z.record(z.string(), z.unknown()) }).optional(),
});
const Template = z.object({ generators: z.array(z.unknown()), template: z.record(z.string(), z.unknown()) });

/** The Applications of an ApplicationSet; undefined if a generator needs a running Argo CD. */
export function generateApplications(object: BuiltObject, files: SourceFiles): readonly Fields[] | undefined {
  const spec = Template.safeParse(object.body["spec"]).data;
  const parameters = spec?.generators.map((generator) => generateParameters(generator, files));
  if (spec === undefined || parameters === undefined || parameters.includes(undefined)) return undefined;
  const metadata = { ...asMapping(spec.template["metadata"]), namespace: namespaceOf(object) };
  const template = { ...spec.template, metadata };
  const applications = parameters
    .flatMap((one) => one ?? [])
    .map((values) => ({
      apiVersion: object.body["apiVersion"],
      kind: "Application",
      ...fillFields(template, values),
    }));
  // Applications with the same unknown name could not be distinguished.
  return applications.some((one) => selectString(one, "metadata.name")?.includes("{{"))
    ? undefined
    : applications;
}

function generateParameters(generator: unknown, files: SourceFiles): readonly Fields[] | undefined {
  const found = Generator.safeParse(generator).data;
  if (JSON.stringify(found?.git ?? {}).includes("{{")) return undefined;
  const labels = Object.entries(found?.selector?.matchLabels ?? {});
  return listParameters(found, files)?.filter((values) =>
    labels.every(([key, value]) => fillTemplate(`{{${key}}}`, values) === asText(value)),
  );
}

function listParameters(
  found: z.infer<typeof Generator> | undefined,
  files: SourceFiles,
): readonly Fields[] | undefined {
  if (found?.list !== undefined) return found.list.elements;
  if (found?.git?.directories !== undefined) return listDirectories(found.git.directories, files);
  if (found?.git?.files !== undefined) {
    const isWanted = matchPaths(found.git.files);
    return files
      .filesBelow(files.root)
      .filter((file) => isWanted(relative(files.root, file)))
      .flatMap((file) => {
        const folder = relative(files.root, join(file, ".."));
        return files.yaml(file).documents.flatMap(({ body }) =>
          [body]
            .flat()
            .filter(isMapping)
            .map((one) => ({ ...one, path: pathParameters(folder) })),
        );
      });
  }
  if (found?.matrix !== undefined) {
    let all: readonly Fields[] = [{}];
    for (const inner of found.matrix.generators) {
      const next = all.map((one) =>
        generateParameters(fillTemplate(inner, one), files)?.map((other) => ({ ...one, ...other })),
      );
      if (next.includes(undefined)) return undefined;
      all = next.flatMap((one) => one ?? []);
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
  return all.filter(matchPaths(wanted)).map((folder) => ({ path: pathParameters(folder) }));
}

function matchPaths(wanted: z.infer<typeof Directories>): (path: string) => boolean {
  const [out = [], into = []] = [true, false].map((exclude) =>
    wanted
      .filter((one) => (one.exclude === true) === exclude)
      .map(({ path }) => globToRegExp(path.replace(/^\.?\/|\/$/g, ""))),
  );
  return (path) => into.some((one) => one.test(path)) && !out.some((one) => one.test(path));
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
  if (isMapping(value)) return fillFields(value, values);
  if (typeof value !== "string") return value;
  return value.replaceAll(/\{\{-?\s*(.*?)\s*-?\}\}/g, (whole, pipeline: string) => {
    const [expression = "", ...calls] = pipeline.split("|").map((part) => part.trim());
    const segment = /^(?:index\s+\.path\.segments\s+(\d+)|path\[(\d+)\])$/.exec(expression);
    const keys =
      segment === null
        ? expression.replace(/^\./, "").split(".")
        : ["path", "segments", segment[1] ?? segment[2] ?? ""];
    let found: unknown = values;
    for (const key of keys)
      found = typeof found === "object" && found !== null ? Reflect.get(found, key) : undefined;
    if (isMapping(found)) found = found["path"];
    if (typeof found === "object") return whole;
    return calls.reduce(callFunction, found === undefined ? undefined : asText(found)) ?? whole;
  });
}

/** The template functions that are common in names. Undefined for others. */
function callFunction(text: string | undefined, call: string): string | undefined {
  const [, name, first = "", second = ""] = /^(\w+)(?: +"([^"]*)")?(?: +"([^"]*)")?$/.exec(call) ?? [];
  if (name === "default") return text || first;
  if (name === "lower") return text?.toLowerCase();
  if (name === "normalize") return text?.toLowerCase().replaceAll(/[^a-z0-9.-]/g, "-");
  return name === "replace" ? text?.split(first).join(second) : undefined;
}
